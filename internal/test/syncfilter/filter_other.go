//go:build !linux

package syncfilter

import "errors"

// Skip fails, because only Linux has seccomp.
func Skip() error { return errors.ErrUnsupported }
