//go:build !unix

package config

import "math"

// maxOpenFiles returns a large number: the limit is unknown on this platform.
func maxOpenFiles() int { return math.MaxInt32 }
