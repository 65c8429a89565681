package serverdisk

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// dir is the folder of every durable volume, on a file system of its own.
const dir = "volume"

// segment is how large the files of the log are, in bytes: so small that they are turned, listed
// and emptied in any run.
const segment = 4 << 10

// Reached is what the durable volumes of a world have been through.
type Reached struct {
	Listed    int // a listing took the place of the one before
	Reused    int // a segment was emptied, and used again
	CutInside int // the power went in the middle of a call
	CutOpen   int // and in the middle of an opening
	Rotted    int // a value was damaged
	Unread    int // a value could not be read, since the file system failed
	Torn      int // any part of what was not synced was there after a loss of power
}

// durableVolume is a volume of the servers' own store, and the model's twin of it.
type durableVolume struct {
	fs      *vfs.MemFS
	id      kv.ID // of the store, if it is empty
	twin    *memstore.Volume
	maybe   replica.Identity // whose sync failed: it may have reached the disk
	spoiled bool             // a file was damaged since it was open
	reached *Reached
}

// NewDurable is an empty volume as servers have it, whose store id will be id.
func NewDurable(id kv.ID, reached *Reached) Volume {
	v := &durableVolume{reached: reached}
	v.twin = memstore.NewVolume(id)
	v.Wipe(id)
	return v
}

func (v *durableVolume) Wipe(id kv.ID) {
	v.fs, v.id, v.spoiled = vfs.NewCrashableMem(), id, false
	v.twin.Wipe(id)
}

func (v *durableVolume) Snapshot() Volume {
	return &durableVolume{fs: crashfs.Synced(v.fs), id: v.id, twin: v.twin.Snapshot(), maybe: v.maybe, spoiled: v.spoiled, reached: v.reached}
}

func (v *durableVolume) Claimed() bool                     { return v.twin.Claimed() }
func (v *durableVolume) Head(db kv.DB, key []byte) kv.Head { return v.twin.Head(db, key) }
func (v *durableVolume) Rotten(db kv.DB, key []byte) bool  { return v.twin.Rotten(db, key) }
func (v *durableVolume) Flushed(db kv.DB) kv.Version       { return v.twin.Flushed(db) }
func (v *durableVolume) Value(db kv.DB, key []byte) (kv.Head, []byte, bool) {
	return value(v.twin, db, key)
}

func (v *durableVolume) open(p *power) (*valuelog.Store, error) {
	o := valuelog.Options{FS: p, Segment: segment, Manual: true, Random: bytes.NewReader(v.id[:])}
	if v.id[1]%2 == 0 { // every other server keeps no values in memory
		o.Values = -1
	}
	return valuelog.Open(dir, o)
}

// Open opens the volume. If the power goes meanwhile, or the disk fails, it is opened again on what
// is left.
func (v *durableVolume) Open(f *Faults) (Store, error) {
	p := newPower(v.fs, Faults{PowerAt: f.PowerAt, SyncFails: f.SyncFails}, v.reached)
	s, err := v.open(p)
	at, dark := p.left()
	f.PowerAt = at
	if dark != nil || errors.Is(err, errSync) {
		v.reached.CutOpen++
		if p.set(Faults{}); s != nil {
			_ = s.Close() // nobody will see what it does
		}
		if v.fs = dark; dark == nil {
			v.fs = crashfs.Synced(p.mem)
		}
		p = newPower(v.fs, Faults{}, v.reached)
		s, err = v.open(p)
	}
	if err != nil {
		return nil, err
	}
	return v.begin(s, p, f)
}

// begin demands that what the store brings back is a state that it was in, and nothing that was
// synced is missing.
func (v *durableVolume) begin(s *valuelog.Store, p *power, f *Faults) (Store, error) {
	if v.spoiled {
		v.learn(s)
		v.spoiled = false
	}
	twin, err := v.twin.Open()
	must(err)
	d := &durableStore{Store: s, twin: twin, volume: v, power: p, faults: f}
	d.compare()
	return d, nil
}

// probe is the LSN that a file system would bring back.
func (v *durableVolume) probe(fs *vfs.MemFS) replica.LSN {
	s, err := v.open(newPower(crashfs.Synced(fs), Faults{}, &Reached{}))
	if err != nil {
		panic(fmt.Sprintf("disk: what the crash left can't be opened: %v", err))
	}
	defer func() { must(s.Close()) }()
	return s.LSN()
}
