package offheap

import "golang.org/x/sys/unix"

// smallPageBytes is how much of a mapping does without huge pages, so that a little data takes little memory.
const smallPageBytes = 2 << 20

// Reserve maps size bytes of anonymous memory, or returns nil on failure. Pages use physical memory only
// once touched. It requests transparent huge pages, which reduce TLB misses.
func Reserve(size int64) []byte {
	if size <= 0 {
		return nil
	}
	b, err := unix.Mmap(-1, 0, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return nil
	}
	_ = unix.Madvise(b[min(size, smallPageBytes):], unix.MADV_HUGEPAGE) // not every kernel supports huge pages
	return b
}

// Release unmaps memory returned by Reserve.
func Release(b []byte) {
	if b != nil {
		_ = unix.Munmap(b) // fails only if b is not a mapping
	}
}

// Decommit returns the physical memory of b to the OS. The address range stays reserved.
func Decommit(b []byte) { _ = unix.Madvise(b, unix.MADV_DONTNEED) }
