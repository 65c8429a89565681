package testbed

import "context"

const routerService = "router"

// Adopt starts the router anew, on its volume, with --adopt. It keeps the setting until
// EndAdoption.
func (s *Containers) Adopt(ctx context.Context) error { return s.remakeRouter(ctx, "DS_ADOPT=true") }

// EndAdoption starts the router anew without --adopt, as an operator does: with it each start would
// wait for every server.
func (s *Containers) EndAdoption(ctx context.Context) error {
	return s.remakeRouter(ctx, "DS_ADOPT=false")
}

func (s *Containers) remakeRouter(ctx context.Context, setting string) error {
	s.Set(setting) // the last one counts
	if _, err := s.Compose(ctx, "rm", "-s", "-f", routerService); err != nil {
		return err
	}
	if _, err := s.Compose(ctx, "up", "-d", "--no-deps", routerService); err != nil {
		return err
	}
	return s.learn(ctx)
}
