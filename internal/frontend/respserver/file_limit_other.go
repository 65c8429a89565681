//go:build !unix

package respserver

import "math"

// openFilesMost is not known on this system.
func openFilesMost() int { return math.MaxInt32 }
