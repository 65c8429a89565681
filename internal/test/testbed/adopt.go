package testbed

import "context"

const routerService = "router"

// Adopt recreates the router on its existing volume with --adopt, so that it recovers its state from the
// servers. The setting remains until EndAdoption.
func (s *Containers) Adopt(ctx context.Context) error { return s.recreateRouter(ctx, "DS_ADOPT=true") }

// EndAdoption recreates the router without --adopt, as an operator would. With the flag, every start waits
// for all servers.
func (s *Containers) EndAdoption(ctx context.Context) error {
	return s.recreateRouter(ctx, "DS_ADOPT=false")
}

func (s *Containers) recreateRouter(ctx context.Context, setting string) error {
	s.Set(setting) // the last value wins
	if _, err := s.Compose(ctx, "rm", "-s", "-f", routerService); err != nil {
		return err
	}
	if _, err := s.Compose(ctx, "up", "-d", "--no-deps", routerService); err != nil {
		return err
	}
	return s.loadContainerIDs(ctx)
}
