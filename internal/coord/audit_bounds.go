package coord

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/healing"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/scrub"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// laneExtra returns how many requests a lane may have above its limit: one flush per database, which is
// sent even on a full lane, and a few others.
func (c *Core) laneExtra() int { return len(c.hints.Flushes) + 8 }

// AuditBounds returns an error for the first exceeded limit, or nil. It is for tests. The request table may
// exceed its budget temporarily: see Uncollapsed.
func (c *Core) AuditBounds() error {
	for i := range c.peers.Servers {
		s := &c.peers.Servers[i]
		if n := s.Lane.Length(); n > c.base.Config.LaneOperations+c.laneExtra() {
			return fmt.Errorf("server %d: %d requests in its lane, the limit is %d", i, n, c.base.Config.LaneOperations)
		}
		if maxBytes := c.base.Config.LaneBytes + wire.LargeValue + 1<<12*int64(c.laneExtra()); s.Lane.Bytes > maxBytes {
			return fmt.Errorf("server %d: %d bytes in its lane, the limit is %d", i, s.Lane.Bytes, c.base.Config.LaneBytes)
		}
	}
	// The replays to each server, the jobs' keys under repair (at least one per job), and a listing or
	// comparison per job.
	repairs := len(c.peers.Servers)*c.base.Config.RepairWindow + max(c.base.Config.RepairWindow, healing.MaxJobs) + healing.MaxJobs
	repairs += scrub.MaxRepairs
	if n := c.base.Config.MaxOperations + repairs + c.work.Commits.Pending; c.work.Ops.Live > n && c.work.Ops.Live-c.tallyOperations().locks > n {
		return fmt.Errorf("%d operations in progress, the limits are %d for clients and %d for repairs", c.work.Ops.Live, c.base.Config.MaxOperations, repairs)
	}
	if limit := rounds.WithReserve(c.base.Config.TxnBytes + c.base.Config.MaxTxnLoan); c.work.TxnBytes > limit {
		return fmt.Errorf("transactions use %d bytes, the limit is %d", c.work.TxnBytes, limit)
	}
	if err := c.auditMediumValues(); err != nil {
		return err
	}
	if r := &c.work.Memory; r.Used == 0 && r.Waiting() > 0 {
		return fmt.Errorf("%d reservations wait for the memory for large values, although none is in use", r.Waiting())
	}
	if r := &c.work.Memory; r.Used-r.Handed > c.work.Memory.Limit {
		return c.auditLargeMemory()
	}
	return nil
}

// auditMediumValues measures the values that operations have read, and that neither a transaction nor the
// memory for large values accounts for. It does not rely on what the operations have reserved for them.
func (c *Core) auditMediumValues() error {
	var held int64
	c.work.Ops.Each(func(o *rounds.Op) {
		n := int64(len(o.ReadValue))
		servesPage := o.Kind != rounds.KindRepair && o.DB.Hidden() || o.DelaysPage()
		countedElsewhere := o.Charged > 0 || o.Kind == rounds.KindLocked || servesPage
		if n > wire.ShortValue && n <= wire.LargeValue && !countedElsewhere {
			held += n
		}
	})
	if limit := max(c.base.Config.LargeBytes/4, wire.LargeValue); held > limit {
		return fmt.Errorf("%d bytes of medium values are held, the limit is %d", held, limit)
	}
	return nil
}

// auditLargeMemory checks the memory limit for large values, which a single value may exceed.
func (c *Core) auditLargeMemory() (err error) {
	_, maxBytes, _ := c.pages.AuditMemory()
	c.work.Ops.Each(func(o *rounds.Op) { maxBytes = max(maxBytes, o.Charged) })
	maxBytes = max(maxBytes, c.earlyCorrection.Audit().Memory)
	if r := &c.work.Memory; r.Used-r.Handed > max(r.Limit, maxBytes) {
		err = fmt.Errorf("%d bytes of large values are held, the limit is %d", r.Used-r.Handed, r.Limit)
	}
	return err
}

// Uncollapsed returns the monotonic time in milliseconds and, if the request table is over budget, the
// partitions whose hints could collapse. It is for tests: no partition may stay in the result beyond the
// end of the next pass of hints.Collapser.
func (c *Core) Uncollapsed() (at int64, parts []kv.Partition) {
	if !c.hints.OverBudget() || c.base.Failed {
		return c.base.Time.MonoMillis, nil
	}
	for p := range kv.Partition(kv.Partitions) {
		if c.hints.Table.PartLen(p) > 0 && c.hints.Collapser.HasCollapsible(p) {
			parts = append(parts, p)
		}
	}
	return c.base.Time.MonoMillis, parts
}
