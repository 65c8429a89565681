package serverdisk

import (
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// closable is a file that returns an error for a read after Close, as a real file does. An in-memory file
// would panic. A deferred read may run after its segment was removed.
type closable struct {
	vfs.File
	closed bool
}

func opened(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &closable{File: f}, nil
}

func (f *closable) Close() error {
	f.closed = true
	return f.File.Close()
}

func (f *closable) ReadAt(b []byte, offset int64) (int, error) {
	if f.closed {
		return 0, fs.ErrClosed
	}
	return f.File.ReadAt(b, offset)
}

func (p *faultFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return opened(p.FS.Create(name, c))
}

func (p *faultFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	return opened(p.FS.Open(name, o...))
}

func (p *faultFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return opened(p.FS.OpenReadWrite(name, c, o...))
}
