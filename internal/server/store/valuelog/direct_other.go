//go:build !linux

package valuelog

import "errors"

func readDirect(string, int64, int) ([]byte, error) { return nil, errors.ErrUnsupported }
