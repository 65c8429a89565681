package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// Containers is a Compose project for one run: it has free ports, is broken on demand, and is
// removed without a trace.
type Containers struct {
	Project string
	Clients string // host:port of the Redis port
	Ops     string // host:port of the router's ops port
	Proxy   string // host:port of the proxy's control, of a proxied project

	dir     string
	compose []string
	files   []string // none: compose's own choice
	env     []string
	ids     map[string]string // service to container
	saved   map[string]string // service to the volume that has a copy of its own
	tools   string            // folder of the programs that are built for containers
}

// NewContainers names a project with free ports, from the folder's docker-compose.yml and files that add to
// it. Nothing runs yet.
func NewContainers(ctx context.Context, dir, prefix string, files ...string) (*Containers, error) {
	compose, err := composeCommand(ctx)
	if err != nil {
		return nil, err
	}
	clients, ops := FreePort(), FreePort()
	s := &Containers{
		Project: fmt.Sprintf("%s-%d-%04x", prefix, os.Getpid(), rand.Uint32N(1<<16)),
		Clients: clients.String(),
		Ops:     ops.String(),
		dir:     dir, compose: compose, ids: map[string]string{}, saved: map[string]string{},
		env: append(os.Environ(), fmt.Sprintf("DS_PORT=%d", clients.Port()), fmt.Sprintf("DS_OPS_PORT=%d", ops.Port()), "DS_REQUIREPASS="),
	}
	for _, file := range files {
		s.Add(file)
	}
	return s, nil
}

// Add has a further file add to docker-compose.yml, from the next Up on.
func (s *Containers) Add(file string) {
	if len(s.files) == 0 {
		s.files = []string{"docker-compose.yml"}
	}
	s.files = append(s.files, file)
}

// AddRouters makes it three routers, from the next Up on, and Clients the addresses of all.
func (s *Containers) AddRouters() {
	s.Add("deploy/three-routers.yml")
	for n := 1; n <= 2; n++ {
		port := FreePort()
		s.Set(fmt.Sprintf("DS_PORT_%d=%d", n, port.Port()))
		s.Clients += "," + port.String()
	}
}

// Set adds settings as docker-compose.yml takes them, NAME=VALUE, for the containers that are made from
// now on.
func (s *Containers) Set(settings ...string) { s.env = append(s.env, settings...) }

// Build makes the images that docker-compose.yml names, with or without a registry.
func (s *Containers) Build(ctx context.Context) error {
	_, err := run(ctx, s.dir, s.env, "deploy/images.sh")
	return err
}

// Up starts the project and learns the containers of its services. It does not wait until the store
// is ready.
func (s *Containers) Up(ctx context.Context) error {
	if _, err := s.Compose(ctx, "up", "-d"); err != nil {
		return err
	}
	return s.learn(ctx)
}

// learn asks Docker for the containers of the services: Compose would take a second for each.
func (s *Containers) learn(ctx context.Context) error {
	const label = "com.docker.compose."
	list, err := docker(ctx, "ps", "--all", "--no-trunc", "--filter", "label="+label+"project="+s.Project,
		"--format", `{{.Label "`+label+`service"}} {{.ID}}`)
	if err != nil {
		return err
	}
	for line := range strings.Lines(list) {
		service, id, _ := strings.Cut(strings.TrimSpace(line), " ")
		s.ids[service] = id
	}
	return nil
}

// Compose runs a compose command on the project.
func (s *Containers) Compose(ctx context.Context, args ...string) (string, error) {
	whole := append([]string{}, s.compose[1:]...)
	for _, file := range s.files {
		whole = append(whole, "-f", file)
	}
	if s.Project != "" {
		whole = append(whole, "-p", s.Project)
	}
	return run(ctx, s.dir, s.env, s.compose[0], append(whole, args...)...)
}

// down stops and removes the containers and the network, and the volumes if asked to.
func (s *Containers) down(ctx context.Context, volumes bool) error {
	args := []string{"down", "--remove-orphans", "-t", "15"}
	if volumes {
		args = append(args, "-v")
	}
	_, err := s.Compose(ctx, args...)
	return err
}

// Destroy kills what runs, and removes everything the project made. Of containers that were made elsewhere,
// only what was done to them here leaves.
func (s *Containers) Destroy(ctx context.Context) (err error) {
	if s.Project != "" {
		_, _ = s.Compose(ctx, "kill") // fails when nothing runs
		err = s.down(ctx, true)
	}
	for _, volume := range s.saved {
		_, removeErr := docker(ctx, "volume", "rm", "-f", volume)
		err = errors.Join(err, removeErr)
	}
	if s.tools != "" {
		err = errors.Join(err, os.RemoveAll(s.tools))
	}
	return err
}

// Kill sends SIGKILL; with Docker's restart policy the container stays down until Start.
func (s *Containers) Kill(ctx context.Context, service string) error {
	return s.do(ctx, service, "kill")
}

// Crash sends SIGKILL to the program, and Docker starts it again by itself. Where this host does
// not see the container's processes, Docker restarts it without grace.
func (s *Containers) Crash(ctx context.Context, service string) error {
	if pid, ok := s.process(ctx, service); ok && syscall.Kill(pid, syscall.SIGKILL) == nil {
		return nil
	}
	return s.do(ctx, service, "restart", "-t", "0")
}

// Start starts a container that was killed or stopped, on its volume.
func (s *Containers) Start(ctx context.Context, service string) error {
	return s.do(ctx, service, "start")
}

// Stop asks the program to end, as an operator does.
func (s *Containers) Stop(ctx context.Context, service string) error {
	return s.do(ctx, service, "stop", "-t", "15")
}

// Pause freezes a container.
func (s *Containers) Pause(ctx context.Context, service string) error {
	return s.do(ctx, service, "pause")
}

// Resume lets it go on.
func (s *Containers) Resume(ctx context.Context, service string) error {
	return s.do(ctx, service, "unpause")
}

func (s *Containers) do(ctx context.Context, service string, command ...string) error {
	id := s.ids[service]
	if id == "" {
		return fmt.Errorf("project %s has no container of %s", s.Project, service)
	}
	_, err := docker(ctx, append(command, id)...)
	return err
}

// Logs writes the last lines of a service's log.
func (s *Containers) Logs(ctx context.Context, w io.Writer, service string, lines int) error {
	fmt.Fprintf(w, "%s:\n", service)
	cmd := exec.CommandContext(ctx, "docker", "logs", fmt.Sprintf("--tail=%d", lines), s.ids[service])
	cmd.Stdout, cmd.Stderr = w, w
	return cmd.Run()
}

// Services are the project's, in no order.
func (s *Containers) Services() []string {
	var all []string
	for service := range s.ids {
		all = append(all, service)
	}
	return all
}
