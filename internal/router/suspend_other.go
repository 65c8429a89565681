//go:build !linux

package router

import "time"

// asleep is not known: the router takes the time for none.
func asleep() time.Duration { return 0 }
