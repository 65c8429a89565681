//go:build !linux

package search

import (
	"errors"
	"os"
)

func punchHole(*os.File, int64, int64) error { return errors.ErrUnsupported }

func startWriteback(*os.File) {}

// pollWriteError finds nothing: other systems serve only for development.
func pollWriteError(*os.File) error { return nil }
