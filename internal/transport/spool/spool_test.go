package spool_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/spooldisk"
	"github.com/distributedstorage/ds/internal/transport/spool"
)

const blockBytes = 1000

// client owns a queue, and knows what that must hold.
type client struct {
	*spool.Queue
	want           []byte
	idles, evicted atomic.Bool
	lent           atomic.Int64 // buffers that the queue has not released
	buffer         spool.Buffer
}

func newClient(s *spool.Spool) *client {
	c := new(client)
	c.Queue = s.NewQueue(c)
	return c
}

func (c *client) IsDue(waited time.Duration) bool { return !c.idles.Load() && waited >= spool.Delay }
func (c *client) OnChange()                       {}
func (c *client) OnEvicted()                      { c.evicted.Store(true) }

func (c *client) draw(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	c.want = append(c.want, b...)
	return b
}

func (c *client) lend() (done func()) {
	c.lent.Add(1)
	return func() { c.lent.Add(-1) }
}

func (c *client) read(t *testing.T, n int) {
	t.Helper()
	for n = min(n, len(c.want)); n > 0; {
		b := c.Peek()
		if b == nil {
			var err error
			b, err = c.Load(&c.buffer)
			require.NoError(t, err)
		}
		if len(b) == 0 || !bytes.HasPrefix(c.want, b) {
			t.Fatalf("the queue returns %d wrong bytes", len(b))
		}
		taken := min(n, len(b))
		c.Discard(taken)
		c.want, n = c.want[taken:], n-taken
	}
	require.Equal(t, c.Len(), len(c.want))
}

// settle outlasts all delays of the spool.
func settle() {
	require.AdvanceClock(200 * spool.Tick)
}

// Whatever the disk does, queues return their bytes in order, and release each buffer once. Each write waits for a
// drawn moment, so that readers pass it. The readers and the disk also stall for bursts.
func TestQueuesMatchModel(t *testing.T) {
	for seed := range require.Seeds(t, uint64(200)) {
		synctest.Test(t, func(t *testing.T) { runModel(t, seed) })
	}
}

func runModel(t *testing.T, seed uint64) {
	// These steps append about eight blocks to each queue. That exceeds the small disk's limit and a queue's turn.
	const backlogSteps = 360
	r, results := rand.New(rand.NewPCG(seed, 0)), make(chan error)
	room := []int64{0, 20 * blockBytes, 1 << 30}[seed%3]
	disk := spooldisk.New(room)
	disk.BeforeWrite = func() error { return <-results }
	s := spool.New(disk, blockBytes, func(error) {})
	clients := []*client{newClient(s), newClient(s), newClient(s)}
	var readersStall, diskStalls bool
	countStep := draw.AfterBursts(r, backlogSteps, func() {
		for _, c := range clients {
			if readersStall && r.IntN(2) == 0 {
				c.read(t, len(c.want))
			}
		}
		readersStall, diskStalls = r.IntN(3) == 0, r.IntN(4) == 0
	})
	for range 1000 {
		i, n := r.IntN(len(clients)), r.IntN(1+4*blockBytes>>r.IntN(12))
		switch c, kind := clients[i], r.IntN(100); {
		case kind < 10:
			b := c.draw(r, n)
			c.Append(b)
			clear(b)
		case kind < 20:
			c.AppendShared(c.draw(r, n), c.lend())
		case kind < 40:
			if !readersStall {
				c.read(t, n)
			}
		case kind < 41:
			c.Close()
			require.Equal(t, c.lent.Load(), 0)
			clients[i] = newClient(s)
		case kind < 55:
			require.AdvanceClock(spool.Tick << r.IntN(5))
		case !diskStalls:
			var result error
			if kind == 99 {
				result = syscall.EIO
			}
			select {
			case results <- result:
			default:
			}
		}
		countStep()
		synctest.Wait()
		if s.Size() > room/4 {
			t.Fatalf("seed %d: the spool takes %d of %d free bytes", seed, s.Size(), room)
		}
	}
	close(results)
	settle()
	for _, c := range clients {
		if u := c.Usage(); u.Memory > 0 && (!u.Refused || room == 1<<30) {
			t.Errorf("seed %d: bytes stay in memory: %+v", seed, u)
		}
		c.read(t, len(c.want))
		require.Equal(t, c.lent.Load(), 0)
	}
	settle()
	require.Equal(t, s.Size(), 0)
	require.Equal(t, disk.Borrowed.Load(), 0)
}

// withQueues runs a test with queues of these numbers of blocks, on a disk whose limit is 100.
func withQueues(t *testing.T, blocks []int, test func(*testing.T, *spooldisk.Disk, []*client)) {
	synctest.Test(t, func(t *testing.T) {
		disk := spooldisk.New(400 * blockBytes)
		s := spool.New(disk, blockBytes, func(error) {})
		defer settle()
		var clients []*client
		for _, n := range blocks {
			c := newClient(s)
			defer c.Close()
			c.Append(c.draw(rand.New(rand.NewPCG(1, 1)), n*blockBytes))
			clients = append(clients, c)
			settle()
		}
		test(t, disk, clients)
	})
}

func TestLongQueueLeavesRoom(t *testing.T) {
	withQueues(t, []int{200, 5}, func(t *testing.T, _ *spooldisk.Disk, c []*client) {
		require.Equal(t, c[0].Usage().Refused, true)
		require.Equal(t, c[1].Usage(), spool.Usage{Disk: 5 * blockBytes})
	})
}

func TestReadBlocksAreFreed(t *testing.T) {
	withQueues(t, []int{50}, func(t *testing.T, disk *spooldisk.Disk, c []*client) {
		c[0].read(t, 40*blockBytes)
		settle()
		require.Equal(t, disk.Borrowed.Load(), 10*blockBytes)
		c[0].read(t, 10*blockBytes)
	})
}

func TestSpoolYieldsToData(t *testing.T) {
	withQueues(t, []int{10, 60}, func(t *testing.T, disk *spooldisk.Disk, c []*client) {
		for _, harmless := range []int64{110, -1} { // data still has space; it would have none without the spool
			disk.Room.Store(harmless * blockBytes)
			settle()
			require.Equal(t, disk.Borrowed.Load(), 70*blockBytes)
		}
		disk.Room.Store(100 * blockBytes)
		require.AdvanceClock(3 * spool.Tick)
		require.Equal(t, disk.Borrowed.Load(), 10*blockBytes)
		require.Equal(t, c[1].evicted.Load(), true)
		c[0].read(t, 10*blockBytes)
	})
}

func TestIdleQueueIsEvictedFirst(t *testing.T) {
	withQueues(t, []int{30, 40}, func(t *testing.T, disk *spooldisk.Disk, c []*client) {
		c[1].read(t, 1)
		disk.Room.Store(100 * blockBytes)
		settle()
		require.Equal(t, c[0].evicted.Load(), true)
		require.Equal(t, c[1].evicted.Load(), false)
	})
}

// No budget counts the buffers, so their number must not follow that of the clients.
func TestWaitingReadersHoldNoBuffer(t *testing.T) {
	const readers = 90
	withQueues(t, slices.Repeat([]int{1}, readers), func(t *testing.T, disk *spooldisk.Disk, clients []*client) {
		stall := make(chan error)
		disk.BeforeRead = func() error { return <-stall }
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, c := range clients {
			go func() {
				taken := [][]byte{make([]byte, 0, blockBytes)}
				err := c.Take(taken)
				if err != nil || !bytes.Equal(taken[0], c.want) {
					t.Errorf("Take returns wrong bytes, or the error %v", err)
				}
			}()
		}
		synctest.Wait()
		runtime.ReadMemStats(&after)
		close(stall)
		synctest.Wait()
		if buffers := (after.TotalAlloc - before.TotalAlloc) / spool.BlockBytes; buffers > readers/3 {
			t.Errorf("%d readers have allocated %d buffers", readers, buffers)
		}
	})
}

func TestCorruptBlockIsNotReturned(t *testing.T) {
	withQueues(t, []int{1}, func(t *testing.T, disk *spooldisk.Disk, c []*client) {
		disk.Corrupts.Store(true)
		if b, err := c[0].Load(&c[0].buffer); err == nil {
			t.Errorf("Load returns %d bytes", len(b))
		}
	})
}

func TestBytesThatAreNotDueStayInMemory(t *testing.T) {
	withQueues(t, []int{0}, func(t *testing.T, disk *spooldisk.Disk, c []*client) {
		c[0].idles.Store(true)
		c[0].Append(make([]byte, blockBytes))
		settle()
		require.Equal(t, disk.Writes.Load(), 0)
	})
}

// The budgets count only what Usage reports, so the end of a long copy must not keep its start in memory.
func TestEndOfCopyDoesNotKeepItsStart(t *testing.T) {
	withQueues(t, []int{0}, func(t *testing.T, _ *spooldisk.Disk, c []*client) {
		c[0].Append(make([]byte, 1<<20))
		start := weak.Make(&c[0].Peek()[0])
		c[0].Discard(1<<20 - 1)
		runtime.GC()
		require.Equal(t, start.Value() == nil, true)
		require.Equal(t, c[0].Usage().Copied, 1)
	})
}

func TestDirectoryKeepsNoFile(t *testing.T) {
	dir := t.TempDir()
	borrowed := hostfs.Borrowed(hostfs.IdentifyDisk(dir))
	c := newClient(spool.New(spool.NewDisk(dir), spool.BlockBytes, func(err error) { t.Error(err) }))
	c.Append(c.draw(rand.New(rand.NewPCG(1, 1)), 3*spool.BlockBytes))
	require.Eventually(t, "the move", func() bool { return c.Usage().Memory == 0 })
	require.Equal(t, borrowed.Load(), 3*spool.BlockBytes)
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Equal(t, len(files), 0)
	c.read(t, len(c.want))
	require.Eventually(t, "the file's removal", func() bool { return borrowed.Load() == 0 })
}
