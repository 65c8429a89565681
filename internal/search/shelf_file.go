package search

import (
	"errors"
	"math/bits"
	"os"
	"path/filepath"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// shelfAddresses is the size of the mapping, and so the file's limit: 64 GiB, or 512 MiB with 32-bit addresses.
const shelfAddresses = 512 << 20 << (7 * (bits.UintSize / 64))

// shelfFile implements engine.Shelf with an unlinked file, which is never synced. It writes by system calls, so that
// a full disk is an error and not a signal. It reads through a mapping, whose pages the kernel may evict. The zero
// value refuses all values.
type shelfFile struct {
	file    *os.File
	mapped  []byte
	hasRoom func(more int) bool // reports whether the disk can spare some more bytes

	mu struct {
		sync.Mutex
		slots shelfSlots
	}
}

// newShelf returns the shelf beside the file of the saved rows. It refuses all values if there is no such path, on a
// tmpfs, where it would save no memory, and after an error.
func newShelf(rowsPath string) (*shelfFile, error) {
	if rowsPath == "" || hostfs.IsTmpfs(filepath.Dir(rowsPath)) {
		return &shelfFile{}, nil
	}
	s, err := openShelf(rowsPath + ".shelf")
	if err != nil {
		return &shelfFile{}, err
	}
	return s, nil
}

// openShelf uses a fixed name, so that it also removes a file that a crash has left.
func openShelf(path string) (*shelfFile, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	mapped, err := unix.Mmap(int(file.Fd()), 0, shelfAddresses, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, errors.Join(os.NewSyscallError("mmap", err), file.Close())
	}
	_ = unix.Madvise(mapped, unix.MADV_RANDOM) // a hint: read-ahead would evict the store's pages
	return &shelfFile{file: file, mapped: mapped, hasRoom: newRoomCheck(filepath.Dir(path))}, nil
}

// close ends all copies.
func (s *shelfFile) close() {
	if s.file != nil {
		_ = unix.Munmap(s.mapped) // nothing is left to lose
		_ = s.file.Close()
	}
}

// Put implements engine.Shelf. It refuses an empty value, and one above slabBytes.
func (s *shelfFile) Put(b []byte) []byte {
	if s.file == nil || len(b) == 0 || len(b) > slabBytes {
		return nil
	}
	at, found := s.takeSlot(len(b))
	if !found {
		return nil
	}
	if _, err := s.file.WriteAt(b, int64(at)); err != nil {
		s.freeSlot(at)
		return nil
	}
	return s.mapped[at : at+len(b) : at+len(b)]
}

// takeSlot prefers a slot that already has its space on the disk.
func (s *shelfFile) takeSlot(length int) (at int, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size := roundToSlot(length)
	at, found = s.mu.slots.reuse(size)
	if found || !s.hasRoom(size) {
		return at, found
	}
	return s.mu.slots.add(size, len(s.mapped))
}

// Release implements engine.Shelf.
func (s *shelfFile) Release(b []byte) bool {
	at := uintptr(unsafe.Pointer(unsafe.SliceData(b))) - uintptr(unsafe.Pointer(unsafe.SliceData(s.mapped)))
	if at >= uintptr(len(s.mapped)) {
		return false
	}
	s.freeSlot(int(at))
	return true
}

func (s *shelfFile) freeSlot(at int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.slots.free(at)
}

// trim returns the space of the empty slabs to the disk. Release does not, because a rewrite would need it again.
func (s *shelfFile) trim() {
	s.mu.Lock()
	empty := s.mu.slots.withdrawEmptySlabs()
	s.mu.Unlock()
	for _, slab := range empty {
		err := punchHole(s.file, int64(slab.offset), slabBytes)
		s.mu.Lock()
		s.mu.slots.returnSlab(slab, err == nil)
		s.mu.Unlock()
	}
}

// measure returns the bytes that the file takes on the disk.
func (s *shelfFile) measure() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.slots.diskBytes
}
