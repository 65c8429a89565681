package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// This file ends the wait for a job's receipt. The front end reports what the worker's connection shows. The core itself
// sees the receipts that can arrive on any connection: a worker's record of its job, and its sign-off.

// awaitedName identifies the jobs that one record can confirm.
type awaitedName struct {
	db   kv.DB
	name jobs.Name
}

type awaitedJob struct {
	delivery *delivery
	receiver *receiver
}

// attach makes d one of the receiver's unconfirmed jobs.
func (to *receiver) attach(d *delivery) {
	s := to.all
	to.unconfirmed = append(to.unconfirmed, d)
	d.signOffs, d.returns = s.signOffs[d.db], s.returnCounts.get(d.sum)
	if !d.job.Receipt.NeedsRecord() {
		return
	}
	if s.awaited == nil {
		s.awaited = map[awaitedName][]awaitedJob{}
	}
	name := awaitedName{d.db, d.job.Name}
	s.awaited[name] = append(s.awaited[name], awaitedJob{d, to})
}

// detach removes the deliveries of one reply from the receiver, which may be nil, and calls end with each.
func (to *receiver) detach(id uint64, end func(*delivery)) {
	if to == nil {
		return
	}
	list := to.unconfirmed
	from := slices.IndexFunc(list, func(d *delivery) bool { return d.id == id })
	if from < 0 {
		return
	}
	count := 0
	for ; from+count < len(list) && list[from+count].id == id; count++ {
		to.all.stopAwaiting(list[from+count])
		end(list[from+count])
	}
	copy(list[count:], list[:from]) // they are at or near the front
	clear(list[:count])
	to.unconfirmed = list[count:]
}

func (s *Deliveries) stopAwaiting(d *delivery) {
	if !d.job.Receipt.NeedsRecord() {
		return
	}
	name := awaitedName{d.db, d.job.Name}
	s.awaited[name] = slices.DeleteFunc(s.awaited[name], func(a awaitedJob) bool { return a.delivery == d })
	if len(s.awaited[name]) == 0 {
		kv.DeleteEntry(&s.awaited, &s.awaitedPeak, name)
	}
}

// Confirm handles step.InReceived.
func (c *Work) Confirm(conn step.ConnID, id uint64) {
	c.Deliveries.receivers[conn].detach(id, c.confirm)
}

func (c *Work) confirm(d *delivery) {
	c.Deliveries.returnCounts.reset(d.sum)
	c.endDelivery(d)
}

// ReleaseJob handles step.InReleased.
func (c *Work) ReleaseJob(conn step.ConnID, id uint64) {
	s := &c.Deliveries
	s.receivers[conn].detach(id, func(d *delivery) {
		if d.job.Receipt == jobs.BySignOff && d.signOffs != s.signOffs[d.db] {
			c.confirm(d)
			return
		}
		d.setsAside = d.returns == jobs.MaxReturns
		if d.setsAside { // the job gets new attempts if the operator moves it back
			s.returnCounts.reset(d.sum)
		} else { // equal jobs that several workers give up together count once
			s.returnCounts.set(d.sum, d.returns+1)
		}
		s.returns.add(d)
	})
}

// OnClientClosed queues the unconfirmed jobs of a connection for their return, which does not count against them.
func (s *Deliveries) OnClientClosed(conn step.ConnID) {
	to := s.receivers[conn]
	if to == nil {
		return
	}
	for _, d := range to.unconfirmed {
		s.stopAwaiting(d)
		s.returns.add(d)
	}
	to.unconfirmed, to.closed = nil, true
	delete(s.receivers, conn)
}

// noteReceipt examines a command that r has run on a key. A sign-off counts at once, since it matters only to this core.
func (s *Deliveries) noteReceipt(r *Request, cmd *command.Command, db kv.DB, key []byte, a *command.Args, reply *command.Reply) {
	if reply.Kind != command.Int || r.Origin != FromClient {
		return
	}
	if cmd.Name == "srem" && jobs.IsSignOff(key) {
		s.noteSignOff(db)
	}
	if len(s.awaited) == 0 {
		return
	}
	member := cmd.AddedMember(a)
	if member == nil {
		return
	}
	var buffer [4]jobs.Name
	names := jobs.ListRecordedNames(buffer[:0], key, member)
	i := slices.IndexFunc(names, func(name jobs.Name) bool { return len(s.awaited[awaitedName{db, name}]) > 0 })
	if i < 0 {
		return
	}
	if r.jobs == nil {
		r.jobs = &jobEffects{}
	}
	r.jobs.records = append(r.jobs.records, awaitedName{db, names[i]})
}

func (s *Deliveries) noteSignOff(db kv.DB) {
	if s.signOffs == nil {
		s.signOffs = map[kv.DB]uint64{}
	}
	s.signOffs[db]++
}

// takeRecords detaches the oldest delivery with each name that r has recorded, and calls end with it.
func (c *Work) takeRecords(r *Request, end func(*delivery)) {
	s := &c.Deliveries
	for _, name := range r.jobs.records {
		if len(s.awaited[name]) == 0 { // it has ended since the command ran
			continue
		}
		oldest := s.awaited[name][0]
		c.Effects.Recorded = append(c.Effects.Recorded, step.Recorded{Conn: oldest.receiver.conn, Delivery: oldest.delivery.id})
		s.returnCounts.reset(oldest.delivery.sum)
		oldest.receiver.detach(oldest.delivery.id, end)
	}
	r.jobs.records = nil
}

// confirmUnwrittenRecords handles the records of a request that has ended with k, and has had nothing to commit. RQ
// can add the same ID with the same score twice in one second.
func (c *Work) confirmUnwrittenRecords(r *Request, k fault.Kind) {
	if r.jobs != nil && k == fault.OK && r.Reply.Kind != command.Error {
		c.takeRecords(r, c.endDelivery)
	}
}

// returnCountsPerGeneration keeps returnCounts below 1 MiB. A returned job is the next to be popped, so its count is
// needed again long before that many other jobs have been given up.
const returnCountsPerGeneration = 8192

// returnCounts counts how often workers have given up each job, by delivery.sum. It forgets the oldest counts.
type returnCounts struct{ recent, older map[uint64]uint8 }

func (c *returnCounts) get(sum uint64) uint8 { return max(c.recent[sum], c.older[sum]) }

func (c *returnCounts) set(sum uint64, count uint8) {
	if c.recent == nil || len(c.recent) >= returnCountsPerGeneration {
		c.older, c.recent = c.recent, map[uint64]uint8{}
	}
	c.recent[sum] = count
}

func (c *returnCounts) reset(sum uint64) {
	delete(c.recent, sum)
	delete(c.older, sum)
}
