//go:build !linux

package router

import "time"

// suspendedTime returns 0: the time spent in suspend is unknown on this platform.
func suspendedTime() time.Duration { return 0 }
