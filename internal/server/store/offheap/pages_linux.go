package offheap

import "golang.org/x/sys/unix"

// Reserve gives so many bytes, in large pages if the system has some: the processor knows where most of
// those are, and does not have to look that up. They take memory once they are used. Where the system has
// none, there are none.
func Reserve(size int64) []byte {
	if size <= 0 {
		return nil
	}
	b, err := unix.Mmap(-1, 0, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return nil
	}
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // not every kernel has them
	return b
}

// Release ends what Reserve gave.
func Release(b []byte) {
	if b != nil {
		_ = unix.Munmap(b) // it fails for what is no mapping
	}
}

// GiveBack returns the memory of a part to the system. The addresses stay reserved.
func GiveBack(b []byte) { _ = unix.Madvise(b, unix.MADV_DONTNEED) }
