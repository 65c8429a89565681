package healing

import (
	"github.com/distributedstorage/ds/internal/coord/listmerge"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// MaxJobs is how many partitions are repaired at a time, at most.
const MaxJobs = 64

const (
	// jobPageBytes is the length of a page that a job asks a copy for, in bytes.
	jobPageBytes = 64 << 10
	// maxSlowJobs limits the jobs that wait for a slow server, so that the others can go on.
	maxSlowJobs = 2
	// jobKeys is how many keys a job may have under repair before there is another one.
	jobKeys = 32
)

// Jobs repair partitions whose copies have different digests. A job lists what the copies have.
// Where they differ, the newest version of the key is written to the copies that lack it, whichever
// these are. Then the job compares the copies again.
type Jobs struct {
	list [MaxJobs]job
	next kv.Partition // where the search for the next partition goes on
	// sparse has the copies that lacked most records of a partition in its latest comparison.
	sparse [kv.Partitions]reqtable.Copies
}

type job struct {
	active    bool
	fill      filling // comes first
	partition kv.Partition
	gen       uint32          // number of its latest question to the copies; answers to others are ignored
	waiting   reqtable.Copies // have not answered it
	copies    reqtable.Copies // that take part
	walk      listmerge.Walk  // merges their pages
	keys      []byte          // keys that differ and are not under repair yet, as wire entries
	page      []byte          // the records that were sent to pay notes
	under     int             // keys under repair
	repairs   bool            // some keys differed
	more      bool            // the listing goes on after walk.At
	check     comparison      // of the copies after the repairs
	cut       uint64          // generation of the latest mark when that comparison began
	began     int64           // when it began, in expiry time
	checks    int             // how many comparisons there were; 1 also if the job was aborted
}

// RunJobs goes on with the jobs, and begins new ones if partitions wait for their repair. The less
// may be under repair, the fewer go on: a few large pages cost less than many small ones. Those that
// wait for a slow server don't count.
func (c *Healing) RunJobs() {
	j := &c.Jobs
	c.Hints.Partitions.BeginRepairs()
	for i, left := 0, c.jobsAtATime(); i < len(j.list) && left > 0; i++ {
		jb := &j.list[i]
		if !jb.active && !c.nextJob(jb) {
			continue
		}
		c.runJob(i, jb)
		if !c.isSlow(jb) {
			left--
		}
	}
}

// Active reports whether a job is under way.
func (j *Jobs) Active() bool {
	for i := range j.list {
		if j.list[i].active {
			return true
		}
	}
	return false
}

// UnderRepair is how many keys each job has under repair. It is for tests.
func (j *Jobs) UnderRepair() (keys [MaxJobs]int) {
	for i := range j.list {
		keys[i] = j.list[i].under
	}
	return keys
}

// slowJobs is the number of jobs that wait for a slow server.
func (c *Healing) slowJobs() (n int) {
	for i := range c.Jobs.list {
		if jb := &c.Jobs.list[i]; jb.active && c.isSlow(jb) {
			n++
		}
	}
	return n
}

func (c *Healing) isSlow(jb *job) bool {
	_, slow := c.Peers.Up(jb.partition)
	return slow&jb.copies != 0
}

// nextJob makes jb the job of the next partition that waits for its repair and has at least two
// copies connected. It reports whether there is one.
func (c *Healing) nextJob(jb *job) bool {
	j := &c.Jobs
	if c.Hints.Partitions.Queued.Empty() && c.Hints.Partitions.Owing.Empty() {
		return false
	}
	noSlow := c.slowJobs() >= maxSlowJobs
	for range kv.Partitions {
		p := j.next
		j.next = (j.next + 1) % kv.Partitions
		if c.Hints.Partitions.Owing.Has(p) && !c.underWay(p) && c.nextPaid(jb, p) {
			return true
		}
		if !c.Hints.Partitions.Queued.Has(p) {
			continue
		}
		copies, slow := c.Peers.Up(p)
		if slow != 0 && noSlow {
			continue
		}
		// Without a copy that is merely busy, the job could find out next to nothing. And it would keep
		// the others busy.
		if c.Peers.Busy(p) {
			c.missJob()
			continue
		}
		c.Hints.Partitions.Queued.Remove(p)
		if copies.Count() >= 2 && !c.underWay(p) {
			*jb = job{active: true, partition: p, gen: jb.gen, copies: copies, more: true, walk: listmerge.Walk{Pages: jb.walk.Pages}, keys: jb.keys[:0], page: jb.page}
			jb.walk.Restart(kv.Cursor{Hash: p.First()})
			jb.fill = c.fillingOf(jb)
			return true
		}
		if copies.Count() < 2 {
			c.missJob()
		}
	}
	return false
}

// underWay reports whether the partition has a job already.
func (c *Healing) underWay(p kv.Partition) bool {
	for i := range c.Jobs.list {
		if c.Jobs.list[i].active && c.Jobs.list[i].partition == p {
			return true
		}
	}
	return false
}

// runJob takes the next step of a job: repair the keys that differ, else list the next ones, else
// compare the copies.
func (c *Healing) runJob(number int, jb *job) {
	var e wire.Entry
	for jb.under < c.jobEffort() && len(jb.keys) > 0 {
		rest, _ := wire.NextEntry(jb.keys, &e)
		jb.keys = rest
		jb.under++
		c.Payments.repairKey(e.DB, kv.HashKey(e.DB, e.Key), e.Key, peers.ByJob.Number(int32(number)))
	}
	if jb.under > 0 || jb.waiting != 0 || len(jb.keys) > 0 {
		return
	}
	switch {
	case jb.fill.to != 0:
		c.fillJob(number, jb)
	case jb.more:
		c.listJob(number, jb)
	default:
		c.checkJob(number, jb)
	}
}

// jobsAtATime is how many jobs may go on.
func (c *Healing) jobsAtATime() int { return min(MaxJobs, max(1, c.Work.Effort.Share/jobKeys)) }

// jobEffort is how many keys one of them may have under repair.
func (c *Healing) jobEffort() int { return max(1, c.Work.Effort.Share/c.jobsAtATime()) }

// ask sends a request to each copy of the job.
func (c *Healing) ask(number int, jb *job, f wire.Frame) { c.askCopies(number, jb, jb.copies, f) }

// askCopies sends a request to some copies, all in one step: see Sweep. If one copy can't take it,
// the job is aborted.
func (c *Healing) askCopies(number int, jb *job, copies reqtable.Copies, f wire.Frame) {
	jb.gen++
	for i := range c.AllCopies(jb.partition).All() {
		s := c.Peers.ServerOf(jb.partition, i)
		if !copies.Has(i) {
			continue
		}
		if !c.Peers.TakesRepairs(s) {
			c.abortJob(number)
			return
		}
		jb.waiting |= 1 << i
		c.Peers.Send(s, &f, peers.Call{From: peers.ByJob.Number(int32(number)), Gen: jb.gen, Copy: uint8(i)})
	}
}

// listJob asks each copy for its next page.
func (c *Healing) listJob(number int, jb *job) {
	jb.walk.Restart(jb.walk.At)
	c.ask(number, jb, wire.Frame{
		Type: wire.List, Code: wire.ListAll, NoSync: c.Config.Durability.Relaxed(), Partition: jb.partition, Limit: jobPageBytes,
		DB: jb.walk.At.DB, Hash: jb.walk.At.Hash, Key: jb.walk.At.Key,
	})
}

// checkJob asks each copy for its digest. This ends the job: see checkReply.
func (c *Healing) checkJob(number int, jb *job) {
	if jb.checks++; jb.checks > 1 {
		jb.active = false // it was aborted, and the next sweep finds what is left
		c.Hints.Partitions.GoOn()
		return
	}
	jb.check.answered, jb.check.models, jb.check.endSeq = 0, c.Hints.RepairSources(jb.partition), c.Hints.Partitions.EndSeq[jb.partition]
	jb.cut, jb.began = c.Hints.Partitions.Generation, c.Time.Expiry
	jb.check.relaxed, jb.check.moved = 0, c.Hints.Partitions.Moved[jb.partition]
	// If no key differed, the digests differ by what is past: a copy was not told to forget it.
	if !jb.repairs {
		c.forgetPast(jb.partition, jb.copies, wire.ForgetSilently) // expired keys were counted before
	}
	c.ask(number, jb, wire.Frame{Type: wire.Digest, NoSync: c.History.RelaxesDigests(), Partition: jb.partition, Count: 1})
}

// abortJob gives up a job, because a copy can't answer it.
func (c *Healing) abortJob(number int) {
	jb := &c.Jobs.list[number]
	c.missJob()
	jb.gen++
	jb.waiting = 0
	jb.active = jb.under > 0 // its repairs still report to its number
	jb.keys, jb.more, jb.checks = jb.keys[:0], false, 1
	c.endFilling(jb)
	c.Hints.Partitions.GoOn()
}

// Interrupt ends the job of a partition, if it has one. Repairs of its keys may still be under way.
func (c *Healing) Interrupt(p kv.Partition) {
	for i := range c.Jobs.list {
		if jb := &c.Jobs.list[i]; jb.active && jb.partition == p && (jb.checks == 0 || jb.under == 0) {
			c.abortJob(i)
		}
	}
}

// missJob asks for another sweep soon, because copies could not take part in a job. If they still
// differ, the sweep asks for the job again.
func (c *Healing) missJob() {
	c.Hints.Partitions.CompareSoon()
	c.Sweep.spaceOut(false)
}

// jobReply takes a copy's page of a job's listing.
func (c *Healing) jobReply(number int, jb *job, copy int, f *wire.Frame) {
	switch {
	case f.Code != wire.StatusOK:
		c.abortJob(number)
	case jb.fill.to != 0:
		c.fillListed(number, jb, f)
	default:
		if jb.walk.Fill(copy, f); jb.waiting == 0 {
			c.jobListed(jb)
		}
	}
}

// jobListed merges the pages of all copies, and collects the keys that differ.
func (c *Healing) jobListed(jb *job) {
	jb.keys = jb.keys[:0]
	past := c.History.PastOf(jb.partition)
	for {
		e, heads, ok := jb.walk.Next(jb.copies)
		if !ok {
			break
		}
		if c.differ(e.DB, heads, jb.copies, past) && c.mendable(jb.partition, heads, jb.copies) {
			jb.keys = wire.AppendEntry(jb.keys, e)
			jb.repairs = true
		}
	}
	jb.more = jb.walk.HasMore(jb.copies)
}

// differ reports whether the copies have different records of a key. Records that were flushed or
// are past count as none: differ clears them in heads, up to the first difference.
func (c *Healing) differ(db kv.DB, heads *[placement.MaxCopies]kv.Head, copies reqtable.Copies, past kv.GCHorizon) bool {
	first := -1
	for i := range heads {
		if !copies.Has(i) {
			continue
		}
		if c.Hints.Flushed(db, heads[i].Version) || past.Has(heads[i]) {
			heads[i] = kv.Head{}
		}
		if first < 0 {
			first = i
		} else if heads[i] != heads[first] {
			return true
		}
	}
	return false
}

// checkReply takes a copy's digest in the comparison that ends a job.
func (c *Healing) checkReply(jb *job, copy int, f *wire.Frame) {
	var d wire.PartitionDigest
	if _, ok := wire.NextDigest(f.Value, &d); ok && d.Partition == jb.partition {
		jb.check.take(copy, &d, f.NoSync)
	}
	if jb.waiting != 0 {
		return
	}
	equal := c.compare(jb.partition, &jb.check, jb.cut, jb.began)
	c.Sweep.spaceOut(equal)
	if !equal && !jb.repairs && c.Peers.AnyTight(jb.partition) {
		c.Hints.Partitions.Vain.Add(jb.partition)
	}
	c.Hints.Partitions.Queued.Remove(jb.partition) // if they still differ, the next sweep asks for a job again
	if c.Hints.Partitions.Queued.Empty() {
		c.Hints.Partitions.CompareSoon()
	}
	jb.active = false
}

// mendable reports whether a copy which lacks the newest of the heads has room for it.
func (c *Healing) mendable(p kv.Partition, heads *[placement.MaxCopies]kv.Head, copies reqtable.Copies) bool {
	newest := kv.Head{}
	for i := range heads {
		if copies.Has(i) && heads[i].Newer(newest) {
			newest = heads[i]
		}
	}
	// If no unmarked copy has the key, it was deleted. A delete needs less room.
	clean := copies &^ c.Peers.DirtyCopies(p)
	if clean != 0 && rounds.NoneLive(heads, clean) && newest.Exists() && newest.Version.Seq <= c.Hints.SettledThrough() {
		newest = newest.Deleted()
	}
	for i := range heads {
		if copies.Has(i) && heads[i] != newest && c.Peers.ServerOf(p, i).Room.Takes(newest, heads[i]) {
			return true
		}
	}
	return false
}

// TickEffort shares out how many keys may be under repair (rounds.RepairThrottle). Each server that is being
// paid has an equal part, and all jobs together have one.
func (c *Healing) TickEffort() {
	parties, repairing := 0, false
	for i := range c.Peers.Servers {
		s := &c.Peers.Servers[i]
		if s.Phase == peers.SessionReady && s.Owed > 0 {
			parties++
		}
		repairing = repairing || s.Replay.Active > 0
	}
	if c.Jobs.Active() {
		parties++
		repairing = true
	}
	if !c.Hints.Partitions.Owing.Empty() {
		c.Hints.Partitions.GoOn()
	}
	c.Work.Effort.Divide(c.Time.MonoMillis, repairing, parties)
}
