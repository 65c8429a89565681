package peers

import (
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/slow"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// SessionPhase is how far the session with a server has come. A hello begins the session, which
// belongs to that connection alone. The next one begins only when the old connection is closed and
// its reader has ended.
type SessionPhase uint8

const (
	SessionNone       SessionPhase = iota
	SessionHello                   // the server said hello; the journal syncs what it is owed
	SessionWelcomed                // it was sent a Welcome, and syncs the session
	SessionConfirming              // it is ready; the journal syncs that
	SessionReady                   // requests may be sent
	SessionClosing                 // the link is being closed; its reader has not ended
)

// Server is what the router knows of the server with one number.
type Server struct {
	Number  placement.Server
	Phase   SessionPhase
	Link    step.LinkID
	Lane    Lane
	WaitSeq uint64 // of the journal: SessionHello and SessionConfirming last until it is synced

	Store    kv.ID  // id of its volume; zero: it never had a session
	Protocol uint16 // of the link
	Zone     string // as it said last; empty: one of its own
	Applied  uint64 // the highest apply sequence that it has confirmed, synced or not
	Granted  uint64 // the apply sequence at which the beginning session starts

	Stale    bool   // the session began before the router stood still, so it does not end the Doubt
	Welcomed bool   // it was sent a Welcome since the router's start, and may know this epoch
	Met      bool   // it has answered one, so it does know this epoch
	Leaves   bool   // it said goodbye, and is only asked for what no other copy can do
	Former   bool   // it comes from before an adoption, and may know of flushes that others don't
	Saved    uint64 // Applied as last written to the journal

	// In steady milliseconds: when the server last sent a frame, and was last sent a heartbeat.
	Heard, BeatAt int64

	// Tickets of the latest heartbeat or question for victims: sent, and answered.
	Asked, Told uint64

	// As of the last heartbeat.
	Keyspace []byte // how many keys it has: see wire.Keyspace
	Counted  int    // in so many partitions; 0: it says nothing about the store
	Space    wire.Space
	Measured bool // Space is of this session
	Room     wire.Room
	Memory   uint16 // used, in thousandths of the limit
	Disk     uint16 // likewise

	Owed       uint64                 // notes
	DirtyCount uint32                 // marked partitions
	Dirty      *[kv.Partitions]uint64 // generation of the mark; 0: the partition is not marked
	FlushOwed  int                    // flushes that were sent and are not confirmed
	LayoutOwed int                    // likewise, of where the copies are

	State status.State
	since int64 // when State last changed, in expiry time; 0: it was never worked out

	Next struct { // a hello that waits until the old link has ended; Link 0: none
		Link    step.LinkID
		Session wire.Session
	}
	Replay  Payer
	Latency slow.Detector
}

// Init prepares a server that the router knows nothing about yet.
func (s *Server) Init(number int, cfg *step.Config) {
	s.Number, s.Lane = placement.Server(number), Lane{limit: cfg.LaneOperations, First: 1, Next: 1}
	s.Latency, s.Dirty = slow.New(cfg.Pace()), new([kv.Partitions]uint64)
}

// Abandon forgets what is under way to the server: who has asked is gone. It returns the connection
// whose session waits for the end of this one, or 0.
func (s *Server) Abandon() (next step.LinkID) {
	s.Lane.Empty()
	s.Replay, s.FlushOwed = Payer{}, 0
	next, s.Next.Link = s.Next.Link, 0
	return next
}

// IsDirty reports whether the server's copy of the partition is marked.
func (s *Server) IsDirty(p kv.Partition) bool { return s.DirtyCount != 0 && s.Dirty[p] != 0 }

// SetDirty marks the server's copy of the partition with a generation. Generation 0 ends the mark.
func (s *Server) SetDirty(p kv.Partition, gen uint64) {
	if s.Dirty[p] == 0 && gen != 0 {
		s.DirtyCount++
	}
	if s.Dirty[p] != 0 && gen == 0 {
		s.DirtyCount--
	}
	s.Dirty[p] = gen
}

// state is how the server stands now.
func (s *Server) state() status.State {
	switch {
	case s.Phase != SessionReady:
		return status.Away
	case s.Owed > 0 || s.DirtyCount > 0 || s.FlushOwed > 0 || s.Latency.Slow():
		return status.Behind
	}
	return status.InSync
}

// Confirm notes that the server has applied everything up to seq.
func (s *Server) Confirm(seq uint64) { s.Applied = max(s.Applied, seq) }

// Full says which servers have no room for new records. It is empty if all have some.
func (c *Peers) Full() string {
	var list []string
	for i := range c.Servers {
		list = c.Servers[i].appendFull(list)
	}
	return strings.Join(list, ", ")
}

// FullOf is Full for the servers of a partition.
func (c *Peers) FullOf(p kv.Partition) string {
	var list []string
	for i := range c.AllCopies(p).All() {
		list = c.ServerOf(p, i).appendFull(list)
	}
	return strings.Join(list, ", ")
}

func (s *Server) appendFull(list []string) []string {
	if s.Phase != SessionReady || s.Room == wire.RoomAvailable {
		return list
	}
	return append(list, s.full())
}

// full says what of the server is full. It goes by the latest heartbeat, which may not know it yet.
func (s *Server) full() string {
	what := "the disk of "
	switch {
	case max(s.Memory, s.Disk) < nearlyFull:
		what = ""
	case s.Memory > s.Disk:
		what = "the memory of "
	}
	return what + "server " + strconv.Itoa(int(s.Number)) + " is full"
}

// nearlyFull is how much of something is in use when that can be what is full, in thousandths.
const nearlyFull = 800

// Payer is how far early correction has come with one server. It walks through the table for notes
// that the server is owed, and pays a limited number at a time.
type Payer struct {
	Partition kv.Partition    // where the walk is
	At        reqtable.Cursor // where it is in Partition
	Active    int             // payments under way
	Bytes     int64           // of their values
	Wanted    bool            // go on with the walk at the end of this step
	Lapped    bool            // the walk has reached the end; a tick begins the next lap
	Began     int64           // when the lap began, in steady milliseconds
	Pause     int64           // from the beginning of one lap to that of the next, in milliseconds
	Progress  bool            // a note has ended in this lap
}

// A note that can't be paid is tried again in every lap. After a lap that has paid nothing, the
// pause doubles, within these bounds (milliseconds). It is short again as soon as there is a new
// note, or a server has come back.
const (
	lapMillis     = 100
	longLapMillis = 1600
)

// Begin counts a payment that begins, and the length of its value.
func (p *Payer) Begin(bytes int64) {
	p.Active++
	p.Bytes += bytes
}

// End takes it out again. The server can be sent the next.
func (p *Payer) End(bytes int64) {
	p.Active--
	p.Bytes -= bytes
	p.Wanted = true
}

// Hurry makes the next lap begin soon.
func (p *Payer) Hurry() { p.Pause = lapMillis }

// NextLap begins the walk again. It also decides how soon the lap after that may begin.
func (p *Payer) NextLap(now int64) {
	p.Pause = min(2*max(p.Pause, lapMillis), longLapMillis)
	if p.Progress {
		p.Pause = lapMillis
	}
	p.Lapped, p.Progress, p.Began = false, false, now
}
