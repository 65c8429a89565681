package coord

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/healing"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/scrub"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// laneExtra is how many requests a lane may have above its limit: the flush of each database, which
// is sent however full the lane is, and a few others.
func (c *Core) laneExtra() int { return len(c.hints.Flushes) + 8 }

// AuditBounds returns an error for the first limit that is exceeded, or nil. It is for tests. The
// table of notes may be above its budget for a while: see Uncollapsed.
func (c *Core) AuditBounds() error {
	for i := range c.peers.Servers {
		s := &c.peers.Servers[i]
		if n := s.Lane.Length(); n > c.base.Config.LaneOperations+c.laneExtra() {
			return fmt.Errorf("server %d: %d requests in its lane, the limit is %d", i, n, c.base.Config.LaneOperations)
		}
		if most := c.base.Config.LaneBytes + wire.LargeValue + 1<<12*int64(c.laneExtra()); s.Lane.Bytes > most {
			return fmt.Errorf("server %d: %d bytes in its lane, the limit is %d", i, s.Lane.Bytes, c.base.Config.LaneBytes)
		}
	}
	// The payments to each server, the keys under repair by jobs (at least one for each job), and a
	// listing or comparison for each job.
	repairs := len(c.peers.Servers)*c.base.Config.RepairWindow + max(c.base.Config.RepairWindow, healing.MaxJobs) + healing.MaxJobs
	repairs += scrub.MaxRepairs
	if c.work.Ops.Live > c.base.Config.MaxOperations+repairs {
		return fmt.Errorf("%d operations are under way, of clients there may be %d and of repairs %d", c.work.Ops.Live, c.base.Config.MaxOperations, repairs)
	}
	if r := &c.work.Memory; r.Used-r.Handed > c.work.Memory.Limit && c.work.Ops.Live > 1 {
		return c.auditRoom()
	}
	return nil
}

// auditRoom checks the memory for large values. One value may be longer than the limit, if it is
// alone.
func (c *Core) auditRoom() (err error) {
	most := int64(0)
	c.work.Ops.Each(func(o *rounds.Op) { most = max(most, o.Charged) })
	most = max(most, c.earlyCorrection.Audit().Room)
	if r := &c.work.Memory; r.Used-r.Handed > max(r.Limit, most) {
		err = fmt.Errorf("%d bytes of large values are held, the limit is %d", r.Used-r.Handed, r.Limit)
	}
	return err
}

// Uncollapsed returns the partitions whose notes could be replaced by marks, if the table is over
// its budget, and the time in steady milliseconds. It is for tests: no partition may be among them
// for longer than it takes until the next pass (hints.Pass) has come to its end.
func (c *Core) Uncollapsed() (at int64, parts []kv.Partition) {
	if !c.hints.OverBudget() || c.base.Failed {
		return c.base.Time.MonoMillis, nil
	}
	for p := range kv.Partition(kv.Partitions) {
		if c.hints.Table.PartLen(p) > 0 && c.hints.HasCollapsible(p) {
			parts = append(parts, p)
		}
	}
	return c.base.Time.MonoMillis, parts
}
