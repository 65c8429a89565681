//go:build !linux

package hostfs

func tmpfsSize(string) int64 { return 0 }
