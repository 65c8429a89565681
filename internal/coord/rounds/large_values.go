package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// LargeMemory limits the memory of large values that the router has requested: for replies, modifications
// and repairs. It also limits the pages and replies of collections (reply_memory.go, pages.Budget). It
// applies backpressure: an operation that finds no capacity waits in a FIFO queue, and holds none meanwhile.
//
// Waiting cannot deadlock. A value above the limit is admitted when it is the only one. An operation that
// holds memory waits only for servers, the journal and its client, which all have deadlines, and never for
// another key.
type LargeMemory struct {
	Limit   int64          // in bytes
	Used    int64          // in bytes
	Handed  int64          // the part of Used in replies that are being sent to clients
	waiters []memoryWaiter // FIFO

	withheld int64 // the part of Limit that other budgets are using
}

// Share fits the limit to the bytes that are free of Config.TotalBytes.
func (r *LargeMemory) Share(free int64) { r.withheld = r.Limit - step.ShareOf(r.Limit, r.Used, free) }

// available returns the current limit.
func (r *LargeMemory) available() int64 { return r.Limit - r.withheld }

// memoryWaiter is a pending reservation.
type memoryWaiter struct {
	reserved *int64       // the waiter's current reservation, in bytes
	needs    func() int64 // returns the bytes that it needs now
	resume   func()
}

// Claim raises the reservation *reserved to needs bytes, and reports whether it succeeded. It fails if
// memory is short or other reservations are waiting.
func (r *LargeMemory) Claim(reserved *int64, needs int64) bool {
	return needs <= *reserved || len(r.waiters) == 0 && r.charge(reserved, needs)
}

// hasRoom reports whether n more bytes fit, and no reservation is waiting.
func (r *LargeMemory) hasRoom(n int64) bool { return len(r.waiters) == 0 && r.Used+n <= r.available() }

// Wait queues a reservation. resume is called once it is granted.
func (r *LargeMemory) Wait(reserved *int64, needs func() int64, resume func()) {
	r.enqueue(reserved, needs, resume)
	r.Admit()
}

// enqueue queues a reservation for a later Admit.
func (r *LargeMemory) enqueue(reserved *int64, needs func() int64, resume func()) {
	r.waiters = append(r.waiters, memoryWaiter{reserved, needs, resume})
}

// exempt resumes the waiter for this reservation, if there is one, without granting it memory.
func (r *LargeMemory) exempt(reserved *int64) {
	i := slices.IndexFunc(r.waiters, func(w memoryWaiter) bool { return w.reserved == reserved })
	if i < 0 {
		return
	}
	resume := r.waiters[i].resume
	r.waiters = slices.Delete(r.waiters, i, i+1)
	resume()
}

// Waiting returns the number of queued reservations.
func (r *LargeMemory) Waiting() int { return len(r.waiters) }

// Admit grants queued reservations in order, as far as memory allows.
func (r *LargeMemory) Admit() {
	for len(r.waiters) > 0 {
		next := r.waiters[0]
		if !r.charge(next.reserved, next.needs()) {
			return
		}
		r.waiters[0] = memoryWaiter{}
		r.waiters = r.waiters[1:]
		next.resume()
	}
}

// Return releases a whole reservation.
func (r *LargeMemory) Return(reserved *int64) {
	r.free(*reserved)
	*reserved = 0
}

// Inherit accounts for the replies of a previous core that are still being sent.
func (r *LargeMemory) Inherit(handed int64) { r.Used, r.Handed = handed, handed }

// Freed releases n bytes of replies that were sent or dropped (step.InFreed).
func (r *LargeMemory) Freed(n int64) {
	r.Handed -= n
	r.free(n)
}

// free releases n bytes.
func (r *LargeMemory) free(n int64) {
	if r.Used -= n; r.Used < r.Handed || r.Handed < 0 {
		panic("coord: more large-value memory released than reserved")
	}
}

// ResetBuffer returns b truncated for reuse. It returns nil for a large b, which may still have readers.
func ResetBuffer(b []byte) []byte {
	if cap(b) > wire.LargeValue {
		return nil
	}
	return b[:0]
}

// Retain returns b in memory that outlives the step. A large b that is shared (immutable) is returned as
// is. Otherwise b is copied to buf.
func Retain(buf, b []byte, shared bool) []byte {
	if shared && len(b) > wire.LargeValue {
		return b
	}
	return append(ResetBuffer(buf), b...)
}

// memoryFor returns the bytes that o must reserve for the large record that it found, or that its next
// command creates. A command that modifies a value needs memory for both the old and the new one.
func (c *Work) memoryFor(o *Op) int64 {
	if o.Kind == KindLocked {
		return 0 // see txn_memory.go
	}
	if o.Kind == KindRound && o.DB.Hidden() || o.DelaysPage() {
		return 0 // a transaction that holds memory may wait for this page; the page manager limits its reads
	}
	n, made := int64(o.Found.Length), int64(0)
	if o.Kind == KindRound && !o.Pending.Empty() {
		made = c.createdBytes(o.Pending.First)
	}
	if n <= wire.LargeValue {
		return made
	}
	for r := o.Pending.First; o.Kind == KindRound && r != nil; r = r.Next {
		if r.runsCommand() && r.Cmd.ReadModifyWrite() {
			made = max(made, n+int64(len(r.Arg)))
			break
		}
	}
	return n + made
}

// charge sets a reservation to n bytes, and reports whether they fit. The only reservation always fits,
// unless unsent replies have more than three quarters of the limit. From that point on the frontend
// disconnects clients that do not read, so none of them can block the queue.
func (r *LargeMemory) charge(reserved *int64, n int64) bool {
	if others := r.Used - *reserved; others+n > r.available() && (others > r.Handed || others > r.Limit/4*3) {
		return false
	}
	r.Used += n - *reserved
	*reserved = n
	return true
}

// FreeMemory releases o's reservation and drops the value that it read.
func (c *Work) FreeMemory(o *Op) {
	if o.Charged == 0 {
		return
	}
	c.Memory.free(o.Charged)
	o.Charged, o.ReadValue, o.Responses.Value = 0, nil, kv.Head{}
}

// Lend accounts for a value that is being sent to a client, even above the limit. Freed releases it.
func (r *LargeMemory) Lend(n int64) {
	r.Used += n
	r.Handed += n
}

// createdBytes returns the reservation for the value that a command creates from a short argument, such as
// SETRANGE with a high offset, or 0.
func (c *Work) createdBytes(r *Request) int64 {
	if !r.runsCommand() || r.Cmd.End == nil {
		return 0
	}
	env := c.Env()
	n := r.Cmd.AllocSize(&r.Args, &env)
	if isMedium(n) {
		return createdMediumBytes
	}
	if n > wire.LargeValue {
		return n
	}
	return 0
}
