package testbed

import (
	"context"
	"fmt"
	"time"
)

// The limits that Starve tries, the largest first: a server starts within them, and grows over them
// when much is written to it.
var limits = []int{24 << 20, 16 << 20, 12 << 20, 8 << 20}

// outgrows is how long a server that is written to may live under one of them.
const outgrows = 5 * time.Second

// Starve gives the container a memory limit that its program outgrows while much is written to it.
// Then the kernel kills the program, and Docker starts it again under the same limit. So it may be
// killed more than once before Nourish.
//
// Not every system lets a limit be set below what a running program has. So the program is killed
// first.
func (s *Containers) Starve(ctx context.Context, service string) error {
	for _, limit := range limits {
		if err := s.Kill(ctx, service); err != nil {
			return err
		}
		if err := s.limit(ctx, service, limit); err != nil {
			return err
		}
		if err := s.Start(ctx, service); err != nil {
			return err
		}
		if died, err := s.diesWithin(ctx, service, outgrows); died || err != nil {
			return err
		}
	}
	return fmt.Errorf("%s lives on with %d MiB of memory", service, limits[len(limits)-1]>>20)
}

// Nourish gives the container the limit of docker-compose.yml back. It starts the container if
// Docker has given up on it.
func (s *Containers) Nourish(ctx context.Context, service string) error {
	if err := s.limit(ctx, service, 1<<30); err != nil {
		return err
	}
	return s.Start(ctx, service)
}

func (s *Containers) limit(ctx context.Context, service string, bytes int) error {
	amount := fmt.Sprint(bytes)
	return s.do(ctx, service, "update", "--memory", amount, "--memory-swap", amount)
}

// diesWithin tells whether the kernel kills the program for the container's limit within the time,
// now or before Docker started it again.
func (s *Containers) diesWithin(ctx context.Context, service string, limit time.Duration) (bool, error) {
	for begin := time.Now(); time.Since(begin) < limit; {
		if died, err := s.Died(ctx, service); died || err != nil {
			return died, err
		}
	}
	return false, nil
}

// Died tells whether the program has ended by itself, or was killed for its container's limit, since it
// was last started by hand.
func (s *Containers) Died(ctx context.Context, service string) (bool, error) {
	out, err := s.inspect(ctx, service, "{{.State.OOMKilled}} {{.RestartCount}}")
	return err == nil && out != "false 0", err
}
