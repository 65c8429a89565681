package step

import (
	"math"

	"github.com/distributedstorage/ds/internal/coord/slow"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// TickInterval is the time between two ticks while anything is under way, in milliseconds.
const TickInterval = 20

// Config has the settings of the core. They do not change while it runs, with one exception: an
// adoption replaces Cluster, Journal, Router and Epoch.
type Config struct {
	Geometry placement.Geometry
	Cluster  kv.ID
	Journal  kv.ID
	Router   uint16 // the router's id, which is part of every version that it makes
	Epoch    uint64 // 1 more than the journal's last; it was on disk before the core began

	Adopt  bool   // take over servers that know another journal, or a later state of this one
	GiveUp uint64 // servers that an adoption does not wait for: one bit for each number
	Fresh  kv.ID  // the journal's id after an adoption; random, and new at each start

	// ReadOne makes a read ask only one copy, if one vouches: that copy has everything that was
	// acknowledged. Otherwise a read asks the other copies too, and repairs what differs.
	ReadOne bool

	Durability wire.Durability // of clients' writes
	SyncMillis int64           // at most between two syncs of a server, with DurabilityInterval

	// DeadlineMillis is how long a copy may take to answer. After that, a write is owed to the
	// copy, and a read goes on without it if it can.
	DeadlineMillis  int64
	HeartbeatMillis int64 // between two heartbeats to a server
	// AwayMillis is the silence after which a server counts as away. It is also the longest that a
	// read waits for an answer.
	AwayMillis int64

	// SilenceMillis is after how much silence of the router a server looks for another one; 0: AwayMillis.
	SilenceMillis int64

	SlowMisses int // how many missed deadlines make a server slow
	// SlowCleanMillis is how long a slow server must then keep its deadlines before it is trusted
	// again. Less than three deadlines counts as three.
	SlowCleanMillis int64

	MaxValue int64 // the longest value, in bytes
	// JournalBudget is for the keys and values in the journal, in bytes. Above it, the journal lets
	// go of values that a server holds.
	JournalBudget int64
	// JournalRoom is how many bytes of rows the journal's disk can take when the core starts; see
	// InJournalRoom, which reports it anew.
	JournalRoom int64
	// TableBudget is for the memory of the notes, in bytes. Above it, the notes of whole partitions
	// become marks.
	TableBudget int64
	// BufferCap is for keys and values that no server has, in bytes. Above it, a write that no
	// server can take is answered BUSY.
	BufferCap      int64
	LaneOperations int   // requests under way to one server
	LaneBytes      int64 // bytes under way to one server
	// LargeBytes is for large values in memory that were read for answers and repairs. A value that
	// is longer than that is still read, but alone.
	LargeBytes int64
	// HotBytes is for the keys and values that are read most, in bytes.
	HotBytes      int64
	MaxOperations int // requests of clients under way; above it the answer is BUSY

	SweepMillis  int64 // between comparisons of all partitions; 0: only after changes
	SweepRepair  bool  // repair what a comparison finds; false: only report it
	ForgetMillis int64 // between rounds in which servers remove deletes and expired records
	RepairWindow int   // the most keys under repair at a time; fewer while clients suffer
	// PageNotes is how many notes a server must be owed in a partition to be paid in pages there.
	PageNotes uint32

	ScrubMillis int64 // between the end of a scrub pass and the next one; 0: passes only run on request
	ScrubRate   int64 // bytes a second that a scheduled pass reads, on all servers together
}

// Pace returns the settings by which servers are judged to be slow.
func (c *Config) Pace() slow.Config {
	return slow.Config{Misses: c.SlowMisses, Deadline: c.DeadlineMillis, Clean: c.SlowCleanMillis}
}

// Silence returns after how many milliseconds without a word servers may have left for another router.
func (c *Config) Silence() int64 {
	if c.SilenceMillis != 0 {
		return c.SilenceMillis
	}
	return c.AwayMillis
}

// SlowLongestMillis is the longest time for which a server can still count as slow although it
// keeps its deadlines. After many relapses it is that long.
func (c *Config) SlowLongestMillis() int64 { return c.Pace().Longest() }

// DefaultConfig returns the default of every setting except the identity and the geometry.
func DefaultConfig() Config {
	return Config{
		Durability: wire.DurabilityAlways, SyncMillis: wire.DefaultSyncMillis,
		DeadlineMillis: 500, HeartbeatMillis: 500, AwayMillis: 2000,
		MaxValue: 4 << 20, JournalBudget: 256 << 20, TableBudget: 64 << 20, BufferCap: 1 << 30, JournalRoom: math.MaxInt64,
		SlowMisses: 3, SlowCleanMillis: 5000,
		LaneOperations: 1 << 16, LaneBytes: 64 << 20, MaxOperations: 1 << 17,
		LargeBytes: 128 << 20, HotBytes: 8 << 20,
		SweepMillis: 2000, SweepRepair: true, ForgetMillis: 10_000, RepairWindow: 16384, PageNotes: 16,
		ScrubMillis: dayMillis, ScrubRate: 4 << 20,
	}
}
