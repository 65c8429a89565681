//go:build !linux

package orphans

import "context"

// Collect does nothing, because only Linux runs the program as process 1.
func Collect(context.Context) {}
