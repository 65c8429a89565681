package valuelog

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
)

// deltaOverhead is the memory of a delta without its bytes.
const deltaOverhead = 80

// deltas holds the deltas of the edited records, except the empty ones. They are immutable.
type deltas struct {
	byBase map[keydir.Location][]byte
	peak   kv.MapPeak
	memory int64 // sum of measureDelta
}

func measureDelta(d []byte) int64 {
	if len(d) == 0 {
		return 0
	}
	return int64(len(d)) + deltaOverhead
}

// find returns the delta of the record whose value or base is at a location, or nil.
func (d *deltas) find(at keydir.Location) []byte {
	if len(d.byBase) == 0 {
		return nil
	}
	return d.byBase[at]
}

// setDelta replaces the delta of the record at a location with a copy of d, which may be empty.
func (l *log) setDelta(at keydir.Location, d []byte) {
	old := l.deltas.find(at)
	if bytes.Equal(old, d) {
		return
	}
	growth := measureDelta(d) - measureDelta(old)
	l.deltas.memory += growth
	l.segments[at.Segment].deltaMemory += growth
	if len(d) == 0 {
		kv.DeleteEntry(&l.deltas.byBase, &l.deltas.peak, at)
		return
	}
	if l.deltas.byBase == nil {
		l.deltas.byBase = map[keydir.Location][]byte{}
	}
	l.deltas.byBase[at] = bytes.Clone(d)
}

// hasExcessDeltas reports whether keys are about to need the memory of the deltas.
func (v *volume) hasExcessDeltas() bool { return v.log.deltas.memory > 2*v.quota.DeltaBytes() }

// shedDeltas starts compacting the segment whose records have the most deltas, which writes them whole. It reports
// whether it has started any work.
func (m *maintenance) shedDeltas() bool {
	most := &segment{}
	for _, g := range m.log.segments {
		staysActive := g == m.log.active && m.lowOnSpace()
		if g != nil && !g.unreadable && !staysActive && g.deltaMemory > most.deltaMemory {
			most = g
		}
	}
	switch {
	case most.deltaMemory == 0 || !m.log.canRewrite(most.live):
		return false
	case most.generation >= m.checkpointer.replayFrom:
		return m.forceCheckpoint()
	}
	m.compactor.begin(most)
	return true
}
