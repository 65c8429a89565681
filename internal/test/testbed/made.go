package testbed

import "os"

// Made is a store whose containers were made elsewhere: ids has them by service. Whoever made them removes
// them, after Destroy.
func Made(ids map[string]string, clients, ops string) *Containers {
	return &Containers{Clients: clients, Ops: ops, dir: ".", env: os.Environ(), ids: ids, saved: map[string]string{}}
}
