package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// This file says how much of Work.Memory an operation needs, and how it shares large values.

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

// client returns the client for which o waits for memory.
func (o *Op) client() step.ConnID {
	switch {
	case o.Kind == KindLocked && o.Txn != nil:
		return o.Txn.client
	case o.Kind == KindRound && !o.Pending.Empty() && o.Pending.First.Origin == FromClient:
		return o.Pending.First.Conn
	}
	return step.BackgroundConn
}

// FreeMemory releases o's reservation and drops the value that it read.
func (c *Work) FreeMemory(o *Op) {
	if o.Charged == 0 {
		return
	}
	c.Memory.Return(&o.Charged)
	o.ReadValue, o.Responses.Value = nil, kv.Head{}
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
