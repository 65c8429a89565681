package testbed

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// run executes an external command in dir and returns its stdout. On failure, the error includes the end of
// stderr.
func run(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = env
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		err = cmp.Or(context.Cause(ctx), err)
		return out.String(), fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, tail(stderr.String(), 40))
	}
	return out.String(), nil
}

// docker runs a short Docker command. Its timeout turns a hung engine into a failure.
func docker(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := WithTimeout(ctx, WaitTimeout)
	defer cancel()
	return run(ctx, "", nil, "docker", args...)
}

// inspect returns the output of docker inspect for a service's container, formatted by a Go template.
func (s *Containers) inspect(ctx context.Context, service, format string) (string, error) {
	id := s.ids[service]
	if id == "" {
		return "", fmt.Errorf("project %s has no container of %s", s.Project, service)
	}
	out, err := docker(ctx, "inspect", "--format", format, id)
	return strings.TrimSpace(out), err
}

func tail(text string, lines int) string {
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// composeCommand returns the Compose plugin if it is installed, and otherwise docker-compose.
func composeCommand(ctx context.Context) ([]string, error) {
	if _, err := run(ctx, "", nil, "docker", "compose", "version"); err == nil {
		return []string{"docker", "compose"}, nil
	}
	if _, err := exec.LookPath("docker-compose"); err == nil {
		return []string{"docker-compose"}, nil
	}
	return nil, fmt.Errorf("neither `docker compose` nor `docker-compose` was found: install one of them")
}
