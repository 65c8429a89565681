package kv

import "reflect"

// DropIfLarger returns nil for a slice whose capacity exceeds that many bytes, and otherwise the slice. It is for one
// that is kept for reuse. That would keep the size of its largest use, and no budget would count it.
func DropIfLarger[T any](s []T, bytes int) []T {
	if cap(s)*int(reflect.TypeFor[T]().Size()) > bytes {
		return nil
	}
	return s
}
