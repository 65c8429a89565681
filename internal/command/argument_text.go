package command

import "github.com/distributedstorage/ds/internal/command/spec"

// ParseInt is spec.ParseInt, which nearly every handler uses.
func ParseInt(b []byte) (int64, bool) { return spec.ParseInt(b) }

// EqualFold is spec.EqualFold, which nearly every handler uses.
func EqualFold(b []byte, word string) bool { return spec.EqualFold(b, word) }
