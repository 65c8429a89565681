package testbed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// ErrNoHost means that this host cannot enter a container's network namespace, because it cannot see the
// container's processes or lacks nsenter or iptables.
var ErrNoHost = errors.New("this host cannot enter a container's network namespace")

// Cut disconnects a container from the project's network. Its peers are not notified.
func (s *Containers) Cut(ctx context.Context, service string) error {
	return s.onNetwork(ctx, service, "disconnect")
}

// Join reconnects a container after Cut.
func (s *Containers) Join(ctx context.Context, service string) error {
	return s.onNetwork(ctx, service, "connect")
}

func (s *Containers) onNetwork(ctx context.Context, service, action string) error {
	_, err := docker(ctx, "network", action, s.Project+"_default", s.ids[service])
	return err
}

// Direction selects one direction of a server's link to the router.
type Direction []string

// The directions, as iptables rules for the server's network namespace.
var (
	FromRouter = Direction{"INPUT", "-p", "tcp", "--sport", serversPort, "-j", "DROP"}
	ToRouter   = Direction{"OUTPUT", "-p", "tcp", "--dport", serversPort, "-j", "DROP"}
)

const serversPort = "7400" // where servers dial the router

// Block drops all packets in one direction of a server's link. It returns ErrNoHost if this host cannot do
// so.
func (s *Containers) Block(ctx context.Context, service string, d Direction) error {
	return s.iptables(ctx, service, "-I", d)
}

// Unblock reverts Block.
func (s *Containers) Unblock(ctx context.Context, service string, d Direction) error {
	return s.iptables(ctx, service, "-D", d)
}

func (s *Containers) iptables(ctx context.Context, service, action string, rule Direction) error {
	pid, ok := s.hostPID(ctx, service)
	if !ok {
		return ErrNoHost
	}
	args := append([]string{"-t", strconv.Itoa(pid), "-n", "iptables", "-w", action}, rule...)
	if out, err := run(ctx, "", os.Environ(), "nsenter", args...); err != nil {
		return fmt.Errorf("%w: %w %s", ErrNoHost, err, out)
	}
	return nil
}

// hostPID returns the PID of the container's process on this host. The PID that Docker reports is not
// enough, since the daemon may run on another machine or in another PID namespace. The process must also be
// in the container's cgroup.
func (s *Containers) hostPID(ctx context.Context, service string) (int, bool) {
	out, err := s.inspect(ctx, service, "{{.State.Pid}} {{.Id}}")
	if err != nil {
		return 0, false
	}
	number, id, _ := strings.Cut(out, " ")
	pid, err := strconv.Atoi(number)
	if err != nil || pid <= 1 {
		return 0, false
	}
	group, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return pid, err == nil && bytes.Contains(group, []byte(id))
}
