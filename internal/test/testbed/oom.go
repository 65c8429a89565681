package testbed

import (
	"context"
	"fmt"
	"time"
)

// starvationLimits are the memory limits that Starve tries, largest first. A server can start within them,
// but exceeds them under heavy writes.
var starvationLimits = []int{24 << 20, 16 << 20, 12 << 20, 8 << 20}

// oomTimeout is how long Starve waits for an OOM kill before it tries the next limit.
const oomTimeout = 5 * time.Second

// Starve lowers the container's memory limit until heavy writes get its process OOM-killed. Docker restarts
// it under the same limit, so it may be killed repeatedly until RestoreMemory.
//
// Some systems reject a limit below the current usage, so Starve kills the process first.
func (s *Containers) Starve(ctx context.Context, service string) error {
	for _, limit := range starvationLimits {
		if err := s.Kill(ctx, service); err != nil {
			return err
		}
		if err := s.setMemoryLimit(ctx, service, limit); err != nil {
			return err
		}
		if err := s.Start(ctx, service); err != nil {
			return err
		}
		err := Until(ctx, oomTimeout, service+" dies", func(ctx context.Context) (bool, string) {
			died, err := s.Died(ctx, service)
			return died, fmt.Sprint(err)
		})
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s was not OOM-killed with %d MiB of memory", service, starvationLimits[len(starvationLimits)-1]>>20)
}

// RestoreMemory restores the memory limit of docker-compose.yml. It starts the container if Docker has
// stopped restarting it.
func (s *Containers) RestoreMemory(ctx context.Context, service string) error {
	if err := s.setMemoryLimit(ctx, service, 1<<30); err != nil {
		return err
	}
	return s.Start(ctx, service)
}

func (s *Containers) setMemoryLimit(ctx context.Context, service string, bytes int) error {
	amount := fmt.Sprint(bytes)
	return s.runDocker(ctx, service, "update", "--memory", amount, "--memory-swap", amount)
}

// Died reports whether the process has exited on its own or was OOM-killed since it was last started
// explicitly.
func (s *Containers) Died(ctx context.Context, service string) (bool, error) {
	out, err := s.inspect(ctx, service, "{{.State.OOMKilled}} {{.RestartCount}}")
	return err == nil && out != "false 0", err
}
