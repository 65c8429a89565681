package testbed

import (
	"context"
	"os"
)

// AttachContainers wraps existing containers, given as IDs by service. The caller removes them after
// calling Destroy.
func AttachContainers(ctx context.Context, ids map[string]string, clients, ops string) *Containers {
	s := &Containers{Clients: clients, Ops: ops, dir: ".", env: os.Environ(), ids: ids, saved: map[string]string{}}
	for service := range ids {
		s.watchCPUWait(ctx, service)
	}
	return s
}
