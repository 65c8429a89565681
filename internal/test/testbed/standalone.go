package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/distributedstorage/ds/internal/test/load"
)

// standaloneImage is the one-container image, as deploy/images.sh builds it.
const standaloneImage = "ds:local"

// ErrKilled means that a container has exited by itself, or was OOM-killed.
var ErrKilled = errors.New("killed")

// StandaloneConfig describes a container of the one-container image. The store has its default settings.
type StandaloneConfig struct {
	MiB   int    // the memory limit, without swap; 0 is none
	Dsctl string // a static binary that replaces the image's; optional
	Redis bool   // this machine's redis-server runs instead of the store, without save rules
}

// Standalone is such a container, on a new volume. It is reached at its own address, which needs a Docker engine on
// this machine, and saves the CPU time of Docker's proxy.
type Standalone struct {
	Clients, Ops string // host:port; Start may change them
	// Running ends when the container exits. Its network ends with it, so a connection may never see a reset.
	Running context.Context
	id      string
}

// NewStandalone creates a container. The caller starts and destroys it.
func NewStandalone(ctx context.Context, c StandaloneConfig) (*Standalone, error) {
	limit := fmt.Sprint(c.MiB << 20)
	args := []string{"create", "--pull=never", "--memory", limit, "--memory-swap", limit}
	switch {
	case c.Redis:
		server, err := exec.LookPath("redis-server")
		if err != nil {
			return nil, err
		}
		libraries, _ := filepath.Glob("/lib*") // the pattern is valid
		for _, dir := range append(libraries, "/usr") {
			args = append(args, "-v", dir+":"+dir+":ro")
		}
		args = append(args, "--no-healthcheck", "--entrypoint", server, standaloneImage, "--protected-mode", "no", "--save", "")
	case c.Dsctl != "":
		dsctl, err := filepath.Abs(c.Dsctl)
		if err != nil {
			return nil, err
		}
		args = append(args, "--mount", "type=bind,readonly,dst=/usr/local/bin/dsctl,src="+dsctl, standaloneImage)
	default:
		args = append(args, standaloneImage)
	}
	id, err := docker(context.WithoutCancel(ctx), args...) // a cancellation would lose the ID
	if err != nil {
		return nil, err
	}
	return &Standalone{id: strings.TrimSpace(id)}, nil
}

// Start starts the container on its volume, after a kill if it still runs, and waits until it serves.
func (s *Standalone) Start(ctx context.Context) error {
	if _, err := docker(ctx, "restart", "-t", "0", s.id); err != nil {
		return err
	}
	out, err := docker(ctx, "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", s.id)
	if err != nil {
		return err
	}
	host := strings.TrimSpace(out)
	s.Clients, s.Ops = host+":6379", host+":8400"
	running, cancel := context.WithCancelCause(ctx)
	s.Running = running
	go func() {
		_, err := run(ctx, "", nil, "docker", "wait", s.id)
		cancel(err)
	}()
	return s.AwaitServing(ctx)
}

// AwaitServing waits until the container answers a read. If it exits instead, the error is ErrKilled.
func (s *Standalone) AwaitServing(ctx context.Context) error {
	err := Retry(s.Running, WaitTimeout, "the container serves", func(ctx context.Context) error {
		client := load.Client(s.Clients, 0)
		defer client.Close()
		return client.Exists(ctx, "key").Err()
	})
	if err == nil || s.Running.Err() == nil {
		return err
	}
	state, err := docker(ctx, "inspect", "--format", "exit code {{.State.ExitCode}}, OOM {{.State.OOMKilled}}", s.id)
	return cmp.Or(err, fmt.Errorf("%w: %s", ErrKilled, strings.TrimSpace(state)))
}

// RunShell runs a shell command in the container, as a health check does, and returns its output.
func (s *Standalone) RunShell(ctx context.Context, command string) (string, error) {
	return docker(ctx, "exec", s.id, "sh", "-c", command)
}

// ReadLog returns the last lines of the container's log.
func (s *Standalone) ReadLog(ctx context.Context, lines int) string {
	out, _ := exec.CommandContext(ctx, "docker", "logs", fmt.Sprint("--tail=", lines), s.id).CombinedOutput() // or its error
	return string(out)
}

// Destroy removes the container and its volume, even after a cancellation.
func (s *Standalone) Destroy(ctx context.Context) error {
	_, err := docker(context.WithoutCancel(ctx), "rm", "--force", "--volumes", s.id)
	return err
}
