package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// mount puts a small file system at the folder of a volume, until the test ends.
func mount(t *testing.T, dir string, mib int) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o755))
	err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mib))
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EACCES) {
		t.Skip("a full disk needs the right to mount one: run this as root")
	}
	must(t, err)
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}

// fill leaves at most so many bytes free on the disk of the folder.
func fill(t *testing.T, dir string, left uint64) (filler string) {
	t.Helper()
	filler = filepath.Join(dir, "filler")
	f, err := os.OpenFile(filler, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(t, err)
	defer f.Close()
	for free(t, dir) > left && err == nil {
		_, err = f.Write(make([]byte, 64<<10))
	}
	if err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return filler
}

func free(t *testing.T, dir string) uint64 {
	t.Helper()
	var disk unix.Statfs_t
	must(t, unix.Statfs(dir, &disk))
	return disk.Bavail * uint64(disk.Bsize)
}

const (
	diskMiB = 16
	// reserve is less than what a server keeps free of such a disk, for deletes too: it takes
	// nothing.
	reserve = diskMiB << 20 / 64
)

// TestServersDiskFullThenFreed: what the server refuses is owed to it, and paid once there is room,
// also if the disk was full when it started.
func TestServersDiskFullThenFreed(t *testing.T) {
	tell(t, func(s *story) {
		p := s.Servers[0]
		p.Kill()
		must(s.T, os.RemoveAll(p.Dir))
		mount(s.T, p.Dir, diskMiB)
		s.start(0)
		s.inSync()
		life := p.Pid()
		filler := fill(s.T, p.Dir, reserve)
		s.state(0, "behind")
		s.progress()
		must(s.T, os.Remove(filler))
		s.inSync()
		if !p.Running() || p.Pid() != life {
			s.Error("the server did not live on")
		}

		p.Kill()
		filler = fill(s.T, p.Dir, 0)
		s.start(0)
		s.says(p, "session stands")
		s.progress()
		must(s.T, os.Remove(filler))
		s.inSync()
	})
}

// moveServers moves the servers' volumes to one small disk. They are stopped, and so is the load.
func (s *story) moveServers(mib int) (disk string) {
	s.Helper()
	disk = s.T.TempDir()
	mount(s.T, disk, mib)
	for i, p := range s.Servers {
		p.Kill()
		from := p.Dir
		p.Dir = filepath.Join(disk, strconv.Itoa(i))
		must(s.T, os.CopyFS(p.Dir, os.DirFS(from)))
	}
	return disk
}

// TestServersShareAFullDisk: the servers fill a disk, and then others take what they have left free. What
// is deleted there, though nothing is written, makes room for new records.
func TestServersShareAFullDisk(t *testing.T) {
	tell(t, func(s *story) {
		s.stopLoad()
		disk := s.moveServers(12 * diskMiB)
		s.start(0, 1, 2)
		s.inSync()
		db := load.Client(s.Clients(), flushed)
		defer db.Close()
		value, keys := strings.Repeat("large", 50<<10), []string{}
		set := func(ctx context.Context, key string) error { return db.Set(ctx, key, value, 0).Err() }
		s.until("the disk is full", func(ctx context.Context) (bool, string) {
			for {
				key := fmt.Sprint("large-", len(keys))
				if err := set(ctx, key); err != nil {
					return strings.HasPrefix(err.Error(), "OOM"), err.Error()
				}
				keys = append(keys, key)
			}
		})
		filler := fill(s.T, disk, 0)
		for _, key := range keys {
			must(s.T, db.Del(s.ctx, key).Err())
		}
		s.until("there is room again", func(ctx context.Context) (bool, string) {
			err := set(ctx, "another")
			return err == nil, fmt.Sprint(err)
		})
		must(s.T, os.Remove(filler))
		s.startLoad()
		s.progress()
	})
}

// moveRouter moves the router's volume to a small disk. The load is stopped, and so is the router.
func (s *story) moveRouter(mib int) {
	s.Helper()
	s.stopLoad()
	s.KillRouter()
	must(s.T, os.Rename(s.Router.Dir, s.Router.Dir+"-old"))
	mount(s.T, s.Router.Dir, mib)
	must(s.T, os.RemoveAll(s.Router.Dir+"-old/ballast")) // it is as large as a small disk
	must(s.T, os.CopyFS(s.Router.Dir, os.DirFS(s.Router.Dir+"-old")))
}

// TestRouterStartsOnAFullDisk has it start in the room that its ballast keeps, as often as it is killed, and
// although others take whatever gets free.
func TestRouterStartsOnAFullDisk(t *testing.T) {
	tell(t, func(s *story) {
		s.moveRouter(4 * diskMiB)
		s.startRouter()
		s.inSync()
		s.startLoad()
		s.KillRouter()
		for range 3 {
			fill(s.T, s.Router.Dir, 0)
			s.startRouter()
			s.progress()
			s.KillRouter()
		}
		s.startRouter()
	})
}

// TestRoutersDiskIsFull: a server goes away while the router's disk has no free byte, and comes back. The
// notes have their room.
func TestRoutersDiskIsFull(t *testing.T) {
	tell(t, func(s *story) {
		s.moveRouter(diskMiB)
		s.startRouter()
		s.inSync()
		s.startLoad()
		fill(s.T, s.Router.Dir, 0)
		s.Servers[1].Kill()
		s.progress()
		fill(s.T, s.Router.Dir, 0)
		s.progress()
		s.start(1)
		s.inSync()
	})
}

// TestBufferFillsTheRoutersDisk: no server is there, and clients write more than the router's disk can
// take. What was acknowledged is there when the router and the servers are back.
func TestBufferFillsTheRoutersDisk(t *testing.T) {
	tell(t, func(s *story) {
		s.moveRouter(4 * diskMiB)
		s.startRouter()
		s.inSync()
		for _, p := range s.Servers {
			p.Kill()
		}
		db := load.Client(s.Clients(), flushed)
		defer db.Close()
		value, taken, refused := strings.Repeat("v", 100_000), 0, error(nil)
		for refused == nil && taken < 1000 {
			if refused = db.Set(s.ctx, fmt.Sprint(taken), value, 0).Err(); refused == nil {
				taken++
			}
		}
		if taken < 50 || refused == nil || !strings.HasPrefix(refused.Error(), "BUSY") {
			s.Fatalf("%d values were taken, then: %v", taken, refused)
		}
		s.KillRouter()
		s.startRouter()
		s.start(0, 1, 2)
		s.inSync()
		for i := range taken {
			if got, err := s.read(db, fmt.Sprint(i)); got != value {
				s.Fatalf("value %d of %d has %d bytes, %v", i, taken, len(got), err)
			}
		}
	})
}

// limit sets a limit of a running program.
func limit(t *testing.T, p *testbed.Program, resource int, value uint64) {
	t.Helper()
	must(t, unix.Prlimit(p.Pid(), resource, &unix.Rlimit{Cur: value, Max: value}, nil))
}

// open counts the file descriptors of a program.
func open(t *testing.T, p *testbed.Program) int {
	t.Helper()
	list, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.Pid()))
	must(t, err)
	return len(list)
}

// crowd has idle clients take every descriptor that the router leaves to clients, until they leave.
func (s *story) crowd() (leave func()) {
	s.Helper()
	has := open(s.T, s.Router)
	limit(s.T, s.Router, unix.RLIMIT_NOFILE, uint64(2*has))
	idle := make([]net.Conn, 2*has)
	for i := range idle {
		var err error
		idle[i], err = net.Dial("tcp", s.Direct)
		must(s.T, err)
	}
	return func() {
		for _, conn := range idle {
			conn.Close()
		}
	}
}

// TestRouterCrowdedWithClients: a server goes away, for which the journal needs more files, and comes
// back in.
func TestRouterCrowdedWithClients(t *testing.T) {
	tell(t, func(s *story) {
		client := s.idle()
		defer s.crowd()()
		s.says(s.Router, "max number of clients reached")
		s.Servers[0].Kill()
		s.large(client, 40<<20)
		s.progress()
		s.start(0)
		s.inSync()
		if log := strings.Join(s.Router.Log(), "\n"); strings.Contains(log, "the journal failed") {
			s.Error("clients took the journal's descriptors")
		}
	})
}

// TestServerOutOfDescriptors lets a server open no file any more. It may end, as on a full disk.
func TestServerOutOfDescriptors(t *testing.T) {
	tell(t, func(s *story) {
		p := s.Servers[0]
		limit(s.T, p, unix.RLIMIT_NOFILE, uint64(open(s.T, p)))
		s.large(s.idle(), 40<<20)
		s.progress()
		p.Kill()
		s.start(0)
		s.inSync()
	})
}

// TestServerOutOfMemory bounds the address space, so that the program dies where it needs more, as
// a container is killed.
func TestServerOutOfMemory(t *testing.T) {
	tell(t, func(s *story) {
		p := s.Servers[0]
		narrow(s.T, p)
		s.large(s.idle(), 100<<20)
		if p.Running() {
			s.Log("it got along with the memory that it had")
		}
		s.progress()
		p.Kill()
		s.start(0)
		s.inSync()
	})
}

func TestRouterOutOfMemory(t *testing.T) {
	tell(t, func(s *story) {
		narrow(s.T, s.Router)
		s.Servers[0].Kill()
		s.large(s.idle(), 100<<20)
		if s.Router.Running() {
			s.Log("it got along with the memory that it had")
		}
		s.KillRouter()
		s.startRouter()
		s.progress()
		s.start(0)
		s.inSync()
	})
}

// narrow bounds the address space of a program to a little more than it has.
func narrow(t *testing.T, p *testbed.Program) {
	t.Helper()
	size, _, _, err := p.Memory()
	must(t, err)
	limit(t, p, unix.RLIMIT_AS, uint64(size)+1<<20)
}

// idle is a client that is connected, of a database that the load does not use.
func (s *story) idle() *redis.Client {
	s.Helper()
	db := load.Client(s.Clients(), flushed)
	s.Cleanup(func() { db.Close() })
	must(s.T, db.Ping(s.ctx).Err())
	return db
}

// large writes so many bytes of large values, whatever becomes of them.
func (s *story) large(db *redis.Client, bytes int) {
	s.Helper()
	value := strings.Repeat("large", 50<<10)
	for i := range bytes / len(value) {
		ctx, cancel := context.WithTimeout(s.ctx, patience)
		_ = db.Set(ctx, fmt.Sprintf("large-%d", i%20), value, 0).Err()
		cancel()
	}
}
