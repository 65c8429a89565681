package coord

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A cache's server may run out of memory for keys, or of disk space, before the store reaches maxmemory.
// While clients write, these rules keep room on it:
//
//  1. Keys are evicted if its live data exceeds a share of either resource. Garbage does not count.
//  2. Tombstones and expired records are collected without the usual pauses if they take much of the rest.
//  3. Writes wait at the gate (database_gate.go) if they would outrun 1 and 2, for at most maxRoomWaitMillis. Keys
//     are evicted ahead of a write that exceeds the rest of a disk.
//  4. For a disk, no more is evicted than clients add (peers/disk_floor.go). If other files leave no room for
//     the rest, writes wait only until that shortage has proved to last. Then the server refuses them.
const (
	memoryShare = 0.85 // a server warns at 0.9

	// Writes wait while less than 1/marginDivisor of a resource is free. The margin is for writes in flight.
	marginDivisor = 16
	// A disk's margin is 1/diskMarginDivisor of the room that eviction can keep free. That is the same share,
	// unless rule 4 applies.
	diskMarginDivisor = marginDivisor * (1 - peers.DiskShare)
	maxRoomWaitMillis = 5000
	// After a wait of stuckMillis, dumps must release the tombstones that they hold.
	stuckMillis = 500
	// demandMillis is how long after a write the rules apply.
	demandMillis = 1000

	// journalCopies is how often a transaction's values are on the journal's disk beyond its recycled logs: in a table, in
	// the output of a compaction, and in another table while that runs.
	journalCopies = 3

	// memoryPerRecord is a record's approximate bytes in a server's memory, beyond its key.
	memoryPerRecord = 53
)

// roomKeeper applies these rules.
type roomKeeper struct {
	base  *step.Base
	peers *peers.Peers

	plan         roomPlan
	pollID       uint64 // first request ID of the evictor's latest poll
	demandUntil  int64  // end of the latest write's demandMillis, in monotonic milliseconds
	waitingSince int64  // when the first write met the present shortage
	waiting      bool   // waitingSince is valid
	wanted       int64  // disk space for the write that is first at the gate, in bytes; 0 if none waits
}

// roomPlan is what the servers' latest heartbeats call for.
type roomPlan struct {
	enabled    bool             // the store is a cache, and has keys that it may evict
	excess     int64            // bytes of keys and values to evict from fullest
	fullest    placement.Server // valid if excess is positive
	forDisk    bool             // the excess is on the disk of fullest
	collectFor uint64           // records of the largest server to which rule 2 applies; 0 if there is none
	growth     floorGrowth
	awaited    uint64 // bitmap of the servers to which rule 3 applies
	exhausted  bool   // a server has reached its margin
	hasJournal bool   // a server's disk also has the journal

	pollAt, waitAt peers.Demand // values of Peers.Demand above which servers are polled, and writes wait
	fullAt         int64        // value of Peers.Demand.Disk at which a disk would be full even without garbage
	leastRoom      int64        // of all disks, in bytes; no eviction helps a larger write
}

// floorGrowth sums the excess of the servers that are at their floors. Evicting for one of them also shrinks
// the others, so evicting each one's own excess would remove more than clients have added.
type floorGrowth struct {
	servers      int
	sum, largest int64
	fullest      *peers.Server // nil unless largest is positive
}

func (g *floorGrowth) add(s *peers.Server, excess int64) {
	g.servers++
	g.sum += excess
	if excess > g.largest {
		g.largest, g.fullest = excess, s
	}
}

// computeExcess returns the bytes to evict from fullest.
func (g *floorGrowth) computeExcess(replicas int) int64 {
	return min(g.largest, g.sum/int64(min(g.servers, replicas)))
}

// update replaces the plan. stored is the result of evictor.measure.
func (k *roomKeeper) update(limit *step.Limit, stored *step.Stored) {
	never := peers.Demand{Memory: math.MaxInt64, Disk: math.MaxInt64}
	k.plan = roomPlan{enabled: limit.Evicts(stored), pollAt: never, waitAt: never, fullAt: never.Disk, leastRoom: never.Disk}
	if !k.plan.enabled {
		return
	}
	pageGarbage := int64(k.peers.Stored.Bytes) - int64(stored.Bytes-stored.Unverified)
	neededPages := 1 - float64(pageGarbage)/float64(max(k.peers.Hidden, 1))
	for i := range k.peers.Servers {
		s := &k.peers.Servers[i]
		if s.ReflectsEviction() {
			k.planServer(s, neededPages)
		}
	}
	if g := &k.plan.growth; g.fullest != nil {
		k.planEviction(g.fullest, g.computeExcess(k.base.Layout.Target.Copies), true)
	}
	if !k.isShort() {
		k.waiting = false
	}
	if !k.hasDemand() {
		k.plan.excess, k.plan.collectFor = 0, 0
	}
}

// planServer adds a server's needs to the plan. neededPages is the share of hidden records that keys need.
func (k *roomKeeper) planServer(s *peers.Server, neededPages float64) {
	o := &s.Occupancy
	records, bytes := countLive(s.Keyspace, neededPages)
	memory := float64(o.RecordMemory) * records / float64(max(o.Records, 1))
	k.planEviction(s, computeExcess(bytes, memory, memoryShare*float64(o.MemoryLimit)), false)
	credit := peers.Demand{Memory: int64(s.Space.Memory) - int64(o.MemoryLimit/marginDivisor), Disk: math.MaxInt64 / 2}

	garbageMemory := float64(s.Space.Keys) - memory
	expiredFillDisk := s.Space.Disk < 2*o.DiskReserve && records < float64(o.Records)
	garbageFillsCheckpoints := o.DiskReserve > 0 && garbageMemory > max(float64(s.Space.Disk)/3, memory/16)
	if garbageMemory > float64(s.Space.Memory)/3 || expiredFillDisk || garbageFillsCheckpoints {
		k.plan.collectFor = max(k.plan.collectFor, s.Space.Keys/memoryPerRecord)
	}

	if bounds := &s.DiskBounds; o.DiskReserve > 0 {
		if bounds.Target == 0 { // it has no data and no room, or has not counted all of its partitions yet
			return
		}
		k.plan.hasJournal = k.plan.hasJournal || k.peers.JournalFiles.AreOn(o.DiskID)
		used := bytes + peers.DiskPerRecord*records
		excess := computeExcess(bytes, used, bounds.Target)
		if bounds.IsAtFloor() {
			k.plan.growth.add(s, excess)
		} else {
			k.planEviction(s, excess, true)
		}
		spare := bounds.Room - bounds.Target
		if garbageFillsCheckpoints { // writes wait for the collection of that garbage
			spare += garbageMemory
		}
		isCrowdedOut := spare <= 0 && !bounds.MayRecover(k.base.Time.MonoMillis)
		if isCrowdedOut { // rule 4
			return
		}
		margin := min(max(0, spare)/diskMarginDivisor, float64(o.DiskReserve/2))
		credit.Disk = int64(s.Space.Disk) - s.UncountedBytes() - int64(margin)
		k.planLargeWrite(s, bytes, used)
	}
	k.planWaiting(s, credit)
}

// planLargeWrite applies rule 3 to a write that would exceed the rest of a disk even without other files. The
// server has bytes of keys and values, which take used bytes of its room.
func (k *roomKeeper) planLargeWrite(s *peers.Server, bytes, used float64) {
	p, room := &k.plan, s.DiskBounds.OwnRoom
	if k.isBypassed(s) {
		return
	}
	p.leastRoom = min(p.leastRoom, int64(room))
	p.fullAt = min(p.fullAt, s.CountedDemand().Disk-s.UncountedBytes()+int64(room-used))
	if k.wanted > 0 && k.wanted < int64(room) {
		k.planEviction(s, computeExcess(bytes, used, room-float64(k.wanted)), true)
	}
}

// isBypassed reports whether a server's writes become hints.
func (k *roomKeeper) isBypassed(s *peers.Server) bool {
	return s.Latency.Slow() && len(k.peers.Links) > 1
}

// countLive returns the records and bytes of an encoded list of databases, without garbage pages.
func countLive(list []byte, neededPages float64) (records, bytes float64) {
	var db wire.Keyspace
	for rest, ok := wire.NextKeyspace(list, &db); ok; rest, ok = wire.NextKeyspace(rest, &db) {
		share := 1.0
		if db.DB.Hidden() {
			share = neededPages
		}
		records += share * float64(db.Keys)
		bytes += share * float64(db.Bytes)
	}
	return records, bytes
}

// computeExcess returns how many of a server's bytes of keys and values exceed the target for one resource.
// It is negative below the target.
func computeExcess(bytes, used, target float64) int64 {
	if used == 0 {
		return 0
	}
	return int64(bytes * (1 - target/used))
}

// planEviction applies rule 1 to one resource. A server counts only if it has answered the latest poll.
// Otherwise it would keep its excess however many keys are evicted.
func (k *roomKeeper) planEviction(s *peers.Server, excess int64, forDisk bool) {
	if excess > k.plan.excess && s.LastPollAcked >= k.pollID {
		k.plan.excess, k.plan.fullest, k.plan.forDisk = excess, s.Number, forDisk
	}
}

// planWaiting applies rule 3. credit is what the server had free above its margins at its latest heartbeat.
func (k *roomKeeper) planWaiting(s *peers.Server, credit peers.Demand) {
	p, counted := &k.plan, s.CountedDemand()
	if k.isBypassed(s) {
		return
	}
	p.awaited |= 1 << s.Number
	if credit.Memory <= 0 || credit.Disk <= 0 || s.Room != wire.CapacityAvailable {
		p.exhausted = true
		return
	}
	p.pollAt.Lower(counted.Memory+credit.Memory/2, counted.Disk+credit.Disk/2)
	p.waitAt.Lower(counted.Memory+credit.Memory, counted.Disk+credit.Disk)
}

// tighten returns the limit, lowered by as much as the fullest server must shed.
func (k *roomKeeper) tighten(limit step.Limit, stored *step.Stored) step.Limit {
	if k.plan.excess > 0 {
		limit.Bytes = min(limit.Bytes, max(1, int64(stored.Bytes-stored.Unverified)-k.plan.excess))
	}
	return limit
}

// allowsHeadroom reports whether eviction may free more than the excess. Rule 4 forbids that.
func (k *roomKeeper) allowsHeadroom() bool { return k.plan.excess == 0 || !k.plan.forDisk }

// wantsVictims reports whether evicting a partition's keys helps.
func (k *roomKeeper) wantsVictims(p kv.Partition) bool {
	return k.plan.excess == 0 || k.base.Places.Copy(p, k.plan.fullest) >= 0
}

// notePoll records the first request ID of a poll of all servers.
func (k *roomKeeper) notePoll(requestID uint64) { k.pollID = requestID }

// wantsPoll reports whether the plan needs new heartbeats. The arguments count from the evictor's latest poll.
func (k *roomKeeper) wantsPoll(millis, sentBytes int64) bool {
	if !k.plan.enabled || !k.hasDemand() {
		return false
	}
	expected := k.peers.Demand
	if sentBytes > pollBytes { // scripts and commands such as COPY write more than their arguments
		expected.Disk += sentBytes
	}
	reclaiming := k.plan.exhausted || k.plan.collectFor > 0 || k.lacksRoomForWrite()
	return expected.Exceeds(k.plan.pollAt) || reclaiming && millis >= step.TickInterval
}

// pollBytes exceeds the size of a poll of all servers, so that polls do not cause further ones.
const pollBytes = 16 << 10

func (k *roomKeeper) hasDemand() bool {
	return k.base.Time.MonoMillis < k.demandUntil || k.delaysWrites()
}

// isShort reports whether a server has reached its margin, or may have since its latest heartbeat.
func (k *roomKeeper) isShort() bool {
	if !k.plan.enabled {
		return false
	}
	return k.plan.exhausted || k.peers.Demand.Exceeds(k.plan.waitAt) || k.lacksRoomForWrite() || k.awaitsFullServer()
}

// awaitsFullServer reports whether a server to which rule 3 applies refuses new records. The plan shows that only at
// the end of the step, and a write may arrive in the same step as the server's report.
func (k *roomKeeper) awaitsFullServer() bool {
	for i := range k.peers.Servers {
		isAwaited := k.plan.awaited&(1<<i) != 0
		if isAwaited && k.peers.Servers[i].Room != wire.CapacityAvailable {
			return true
		}
	}
	return false
}

// lacksRoomForWrite reports whether the write that is first at the gate may not fit on a disk.
func (k *roomKeeper) lacksRoomForWrite() bool {
	mayFit := k.wanted > 0 && k.wanted < k.plan.leastRoom
	return mayFit && k.peers.Demand.Disk+k.wanted > k.plan.fullAt
}

// delaysWrites reports whether the writes that admit has turned away must still wait.
func (k *roomKeeper) delaysWrites() bool {
	return k.waiting && k.isShort() && !k.base.Failed && k.base.Time.MonoMillis-k.waitingSince < maxRoomWaitMillis
}

// isStuck reports whether writes have waited long for garbage to be collected.
func (k *roomKeeper) isStuck() bool {
	return k.delaysWrites() && k.plan.collectFor > 0 && k.base.Time.MonoMillis-k.waitingSince >= stuckMillis
}

// admit reports whether a client's request may start, and if so counts its demand.
func (k *roomKeeper) admit(in *step.Input) bool {
	if !k.plan.enabled {
		return true
	}
	demand := estimateDemand(in)
	if demand == (peers.Demand{}) {
		return true
	}
	if len(in.Statements) > 0 {
		demand.Disk = k.countTxnDiskBytes(demand.Disk)
	}
	k.demandUntil = k.base.Time.MonoMillis + demandMillis
	k.wanted = demand.Disk
	if k.isShort() && !k.waiting {
		k.waiting, k.waitingSince = true, k.base.Time.MonoMillis
	}
	if k.delaysWrites() {
		return false
	}
	k.wanted = 0
	k.peers.AddDemand(demand)
	return true
}

// countTxnDiskBytes returns what a transaction that writes this many bytes may take of a server's disk.
func (k *roomKeeper) countTxnDiskBytes(written int64) int64 {
	if k.plan.hasJournal {
		return (1 + journalCopies) * written
	}
	return written
}

// estimateDemand returns the room that a request needs if all its keys are new. It is zero for reads and
// deletions.
func estimateDemand(in *step.Input) (d peers.Demand) {
	add := func(key []byte, a *command.Args) {
		d.Memory += memoryPerRecord + int64(len(key))
		d.Disk += peers.DiskPerRecord + int64(len(key)+len(a.Value))
	}
	if in.Op == step.OpCommand && in.Cmd.Is(spec.DenyOOM) {
		add(in.Key, &in.Args)
	}
	for i := range in.Statements {
		p := &in.Statements[i]
		switch {
		case p.Script != nil:
			add(nil, &command.Args{})
		case p.Cmd != nil && p.Cmd.Is(spec.DenyOOM):
			for j, key := range p.Keys {
				add(key, &p.Args[j])
			}
		}
	}
	return d
}
