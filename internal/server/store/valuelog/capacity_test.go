package valuelog_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
)

// narrow is a disk of 1 MiB with so much free.
type narrow struct {
	vfs.FS
	free atomic.Uint64
}

func (s *narrow) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: s.free.Load(), TotalBytes: 1 << 20}, nil
}

// TestFullDiskRefusesWrites: a volume whose disk is about full answers reads and refuses new
// records, but not what makes it emptier, also when others have filled the disk. It takes everything
// again once there is room.
func TestFullDiskRefusesWrites(t *testing.T) {
	disk := &narrow{FS: vfs.NewMem()}
	disk.free.Store(1 << 19)
	s := open(t, disk)
	defer s.Close()
	try := tries(t, s)
	if code := try("a", "value"); code != wire.Applied {
		t.Fatalf("outcome %d with half of the disk free", code)
	}
	disk.free.Store(40 << 10) // 64 KiB are its reserve
	await(t, "the lack of room", func() bool { return s.Room().For == wire.RoomLow && s.Room().Disk > 1000 })
	for _, c := range []struct {
		key, value string
		want       wire.Outcome
	}{{"a", "other", wire.Applied}, {"b", "", wire.NoRoom}, {"a", "longer", wire.NoRoom}, {"b", deleted, wire.Applied}, {"a", "less", wire.Applied}} {
		if code := try(c.key, c.value); code != c.want {
			t.Errorf("%s = %q: outcome %d, want %d", c.key, c.value, code, c.want)
		}
	}
	disk.free.Store(0)
	await(t, "the lack of any room", func() bool { return s.Room().Disk > 1060 })
	if code := try("a", deleted); code != wire.Applied {
		t.Errorf("outcome %d of a delete without any room", code)
	}
	if code := try("c", "value"); code != wire.NoRoom {
		t.Errorf("outcome %d of a new record without any room", code)
	}
	if _, value, _, status := s.Read(0, []byte("a"), nil); status != wire.StatusOK || len(value) > 0 {
		t.Errorf("read %q, status %d", value, status)
	}
	if _, err := s.Sync(); err != nil {
		t.Error(err)
	}
	disk.free.Store(1 << 19)
	await(t, "the room", func() bool { return s.Room().For == wire.RoomAvailable })
	if code := try("c", "value"); code != wire.Applied {
		t.Errorf("outcome %d with room again", code)
	}
}

const deleted = "\x00deleted"

// tries writes keys, each time newer, and gives the outcomes.
func tries(t *testing.T, s *valuelog.Store) func(key, value string) wire.Outcome {
	out, version := make([]replica.Outcome, 1), uint64(0)
	return func(key, value string) wire.Outcome {
		t.Helper()
		version++
		w := live(key, []byte(value), version)
		if value == deleted {
			w.Value, w.Head = nil, kv.Head{Version: w.Head.Version, Kind: kv.Tombstone, Checksum: kv.Checksum(kv.Tombstone, 0, nil)}
		}
		held, _ := s.Head(0, w.Key)
		if _, err := s.Apply([]replica.Write{w}, out); err != nil {
			t.Fatal(err)
		}
		if out[0].Code == wire.NoRoom && out[0].Head != held {
			t.Fatalf("%+v, and %+v was held", out[0], held)
		}
		return out[0].Code
	}
}

// TestFullMemory: past the memory for keys new ones are refused, deletes of what is not held a
// little later; what is held is read, replaced and deleted. With far less memory the volume is not
// opened, and the error says what it needs.
func TestFullMemory(t *testing.T) {
	const memory = 1 << 20
	fs := vfs.NewMem()
	s, err := valuelog.Open("volume", valuelog.Options{FS: fs, Memory: memory})
	if err != nil {
		t.Fatal(err)
	}
	try, n := tries(t, s), 0
	fill := func(value string) (taken int) {
		for ; try(fmt.Sprintf("key%06d", n), value) == wire.Applied; n++ {
			taken++
		}
		return taken
	}
	if taken := fill("value"); taken < memory/2/100 || taken > memory/2/keydir.KeyOverhead {
		t.Errorf("%d keys were taken, in %d bytes", taken, memory/2)
	}
	if room := s.Room(); room.For != wire.RoomLow || room.Memory < 1000 || room.Memory > 1001 {
		t.Errorf("%+v, want one without room for keys", room)
	}
	if taken := fill(deleted); taken == 0 || taken > memory/8/keydir.KeyOverhead {
		t.Errorf("%d deletes of other keys were taken", taken)
	}
	for _, value := range []string{"small", deleted} {
		if code := try("key000000", value); code != wire.Applied {
			t.Errorf("%q in the place of what is held: outcome %d", value, code)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err = valuelog.Open("volume", valuelog.Options{FS: fs, Memory: memory / 2}); !errors.Is(err, store.ErrMemory) || !strings.Contains(err.Error(), "to 2 MiB") {
		t.Errorf("opened with half of the memory: %v", err)
	}
	if s, err = valuelog.Open("volume", valuelog.Options{FS: fs, Memory: memory}); err != nil {
		t.Fatal(err)
	}
	if s.Room().For != wire.RoomLow {
		t.Error("there is room after a restart")
	}
	for i := range 2000 { // as a collection of tombstones does
		if _, err := s.Remove(0, fmt.Appendf(nil, "key%06d", i)); err != nil {
			t.Fatal(err)
		}
	}
	if s.Room().For != wire.RoomAvailable {
		t.Errorf("%+v without 2000 of the keys", s.Room())
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(10 * time.Second)
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s did not come about", what)
		}
	}
}
