package coord

import (
	"cmp"
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/scrub"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Equal digests show that copies were sent the same records, not that their disks still have them. So before
// a copy is dropped, the copies that stay are verified on disk, and repaired while the leaving copy can still
// be read. Each attempt to drop a copy verifies anew; nothing of it is stored.

// toVerify returns the copies that must be intact before the moving copy leaves. A copy that is to leave later
// counts only if no other stays.
func (c *Core) toVerify() reqtable.Copies {
	stay := c.without(c.moving.Change)
	return cmp.Or(stay&c.wanted(c.moving.Partition), stay)
}

func (c *Core) beginVerifying() {
	m := &c.moving
	m.verifying, m.verified = true, c.toVerify()
	c.scrubber.BeginCheck(m.Partition, m.verified)
}

// finishVerifying reports whether the copies that stay are known to be intact. If the check has failed, it
// ends the change.
func (c *Core) finishVerifying() bool {
	m := &c.moving
	switch result, server := c.scrubber.CheckResult(); result {
	case scrub.Intact:
		m.verifying = false
		m.corrupt.known.Remove(m.Partition)
	case scrub.Corrupt:
		m.corrupt.add(m.Partition, server, c.base.Time.MonoMillis)
		c.endMoving()
	case scrub.Interrupted:
		c.endMoving()
	}
	return !m.verifying
}

// corruptRetryMillis is how long a partition whose check has found unrepairable values waits at least.
const corruptRetryMillis = 5000

// corruptPartitions are those that keep a copy because a copy that stays could not be repaired. They are
// postponed until no other partition can move.
type corruptPartitions struct {
	known     reqtable.PartitionSet // failed their latest check
	postponed reqtable.PartitionSet // are not to be checked again yet
	server    placement.Server      // of the latest failure
	retryAt   int64                 // steady milliseconds
}

func (s *corruptPartitions) add(p kv.Partition, server placement.Server, now int64) {
	s.known.Add(p)
	s.postponed.Add(p)
	s.server, s.retryAt = server, now+corruptRetryMillis
}

// retry ends the postponement if its time is over.
func (s *corruptPartitions) retry(now int64) {
	if now >= s.retryAt {
		s.postponed = reqtable.PartitionSet{}
	}
}

// describe tells the operator what blocks the resize; it is empty if no partition does.
func (s *corruptPartitions) describe() string {
	if s.known.Empty() {
		return ""
	}
	return fmt.Sprintf("server %d has corrupt values that could not be repaired: overwrite or delete the keys that its log names", s.server)
}

// Moving reports whether this copy is joining or leaving: from the start of the change, which includes the
// verification, until the change is durable. It is for tests.
func (c *Core) Moving(p kv.Partition, n placement.Server) bool {
	m := &c.moving
	return (m.on || m.made) && m.Partition == p && m.Server == n
}

// Scrub returns the progress of the scrub.
func (c *Core) Scrub() status.Scrub { return c.scrubber.Status() }

// answerScrub answers OpScrub once the journal has the start of the pass that the answer names.
func (c *Core) answerScrub(r *rounds.Request) {
	if len(r.Arg) > 0 {
		if c.base.Failed {
			c.work.Reply(r, fault.NoJournal)
			return
		}
		c.scrubber.Start()
	}
	progress := c.Scrub()
	c.queries.Answer(r, step.ReplyScrub, status.AppendScrub(nil, &progress), c.scrubber.StartSeq())
}

// repaired passes the end of a key's repair to the part that has requested it.
func (c *Core) repaired(from peers.From) {
	if from.Asker() == peers.ByScrub {
		c.scrubber.Repaired(from)
		return
	}
	c.healing.Repaired(from)
}
