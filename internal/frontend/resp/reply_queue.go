package resp

import "github.com/distributedstorage/ds/internal/kv/fault"

// join is how the replies to a command's requests become its answer.
type join uint8

const (
	joinNone  join = iota
	joinReply      // the core's reply as it is
	joinExec       // the replies to the commands of a transaction
	joinFan        // see fan
	joinWhy
	joinServers
	joinConverged
	joinResize
	joinScrub
	joinInfo
	joinWait
	joinBarrier // see commit.go
)

// slot is a command that waits for its replies, or for the answer of an earlier command.
type slot struct {
	join  join
	resp3 bool
	write bool
	done  bool
	mute  bool // its answer is not sent
	fault fault.Kind
	left  int32 // requests without a reply
	parts int32
	size  int32 // bytes of the request
	value int32 // values that its answer is expected to carry
	cmd   *commandSpec
	began int64  // when it was taken up, microseconds
	buf   []byte // the answer, if it is ready before its turn; for INFO, the sections known so far
	// shared is a large value that follows buf, kept without copying it.
	shared []byte

	sent beginning
}

// ring holds the slots of the commands from head to tail-1. Its buffer doubles when it is full.
type ring struct {
	slots      []slot
	head, tail uint64
	bytes      int // of the requests
}

const firstSlots = 16

func (r *ring) len() int { return int(r.tail - r.head) }

func (r *ring) at(seq uint64) *slot { return &r.slots[seq&uint64(len(r.slots)-1)] }

// push adds an empty slot at the tail.
func (r *ring) push() *slot {
	if r.len() == len(r.slots) {
		r.grow()
	}
	sl := r.at(r.tail)
	r.tail++
	return sl
}

func (r *ring) grow() {
	old := *r
	r.slots = make([]slot, max(firstSlots, 2*len(old.slots)))
	for seq := old.head; seq < old.tail; seq++ {
		*r.at(seq) = *old.at(seq)
	}
}

// pop drops the slot at the head.
func (r *ring) pop() {
	sl := r.at(r.head)
	r.bytes -= int(sl.size)
	*sl = slot{}
	r.head++
}
