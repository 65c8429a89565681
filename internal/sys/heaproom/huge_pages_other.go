//go:build !linux

package heaproom

// DisableHugePages does nothing, because only Linux has transparent huge pages.
func DisableHugePages() {}
