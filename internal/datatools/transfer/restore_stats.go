package transfer

import (
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/kv"
)

// fileStats summarizes a file, for comparison with the store's limits.
type fileStats struct {
	records                      int64
	live                         int64 // records that have not expired, and are no empty collection
	expired                      int64 // the others; neither counts the keys that the store keeps
	bytes                        int64 // of keys and values that have not expired, as maxmemory counts them
	lastDB                       int
	longestKey                   []byte
	largestString, largestMember sizeRecord           // a member counts with the longer of its name and value
	largestDocument              sizeRecord           // or other value that has one member
	largestOfType                [kv.Types]sizeRecord // the largest member, whose key is the example in messages
	// largestCollection is in bytes; 0 = there is none. A collection is stored beside the key that it
	// replaces until it is complete.
	largestCollection int64

	hasStage [dump.Stages]bool
	// For a format that may repeat keys, latest has the last record of each key for which the order of the
	// writes does not ensure that this one wins. superseded has the earlier records.
	latest     map[keyDigest]int64
	superseded recordSet
}

type keyDigest struct {
	db  int
	key xxh3.Uint128
}

// sizeRecord is the greatest size so far, and the key that has it.
type sizeRecord struct {
	bytes int64
	key   []byte
}

func (s *sizeRecord) add(key []byte, bytes int64) {
	if bytes > s.bytes {
		s.bytes, s.key = bytes, append(s.key[:0], key...)
	}
}

func (s *sizeRecord) check(what string, limit int64) error {
	if s.bytes > limit {
		return fmt.Errorf("%s of %.60q has %d bytes, and the store's limit is %d (--max-value)", what, s.key, s.bytes, limit)
	}
	return nil
}

// secondsBelow separates Unix times in seconds from those in milliseconds: it is the year 5138, or 1973.
const secondsBelow = 100_000_000_000

// looksLikeSeconds reports whether an expiry is long past, but would be in the future as seconds.
func (in *input) looksLikeSeconds(expiry int64) bool {
	return expiry > 0 && expiry < secondsBelow && expiry*1000 > in.now()
}

// recordSize describes a record's value.
type recordSize struct {
	live          bool  // it has not expired, and is no empty collection
	bytes         int64 // with the key, as maxmemory counts them
	members       int64
	digest        uint64 // the sum of hashMember over them; only with Policy.FindSurvivor
	largestMember int64  // bytes
}

// countsAsMember is false for chunks, and for the members that a type's length leaves out.
func countsAsMember(t kv.Type, m *dump.Member) bool {
	return dump.ShapeOf(t) != dump.Chunked && dump.CommandsOf(t).Count(m) > 0
}

// hashMember identifies a member, whatever its score or its value in a hash.
func hashMember(m *dump.Member) uint64 {
	hash := xxh3.Hash(m.Name)
	for _, word := range m.Row {
		hash = xxh3.HashSeed(word, hash)
	}
	return hash
}

// measureRecord consumes the members of a collection.
func (r *restoration) measureRecord(record *dump.Record) (recordSize, error) {
	size := recordSize{bytes: int64(len(record.Key)) + record.Size}
	expired := r.hasExpired(record)
	if r.isFlatString(record) {
		size.live = !expired
		return size, nil
	}
	if record.Type == kv.TypeString {
		stored, err := staging.MeasureString(record.Value, record.Size)
		return recordSize{live: !expired, bytes: int64(len(record.Key)) + stored}, err
	}
	err := record.Members(func(m *dump.Member) error {
		size.live = !expired
		size.bytes += staging.StoredBytes(record.Type, m)
		size.members += dump.CommandsOf(record.Type).Count(m)
		if r.FindSurvivor != nil && countsAsMember(record.Type, m) {
			size.digest += hashMember(m)
		}
		size.largestMember = max(size.largestMember, m.LongestWord())
		return nil
	})
	return size, err
}

func (c *fileStats) addSize(size recordSize) {
	if size.live {
		c.live++
		c.bytes += size.bytes
	} else {
		c.expired++
	}
}

// countRecord adds a record to r.content.
func (r *restoration) countRecord(record *dump.Record) error {
	c := &r.content
	if r.in.looksLikeSeconds(record.Expiry) {
		return fmt.Errorf("the key %.60q expires at %d, which looks like seconds, so it would count as expired: give milliseconds", record.Key, record.Expiry)
	}
	if r.ToDB != nil && c.records > 0 && record.DB != c.lastDB {
		return fmt.Errorf("--to-db takes the keys of one database, but %d and %d have selected keys: choose one with --db", c.lastDB, record.DB)
	}
	size, err := r.measureRecord(record)
	if err != nil {
		return err
	}
	if r.in.repeatsKeys {
		c.trackRepetition(record, r.Mode)
	}
	c.records++
	c.addSize(size)
	c.lastDB = max(c.lastDB, record.DB)
	c.hasStage[chooseStage(record.Type)] = true
	c.largestOfType[record.Type].add(record.Key, size.largestMember)
	switch shape := dump.ShapeOf(record.Type); {
	case r.isFlatString(record):
		c.largestString.add(record.Key, record.Size)
	case shape == dump.Whole:
		c.largestDocument.add(record.Key, size.largestMember)
	case shape != dump.Chunked:
		c.largestMember.add(record.Key, size.largestMember)
	}
	if !r.isFlatString(record) {
		c.largestCollection = max(c.largestCollection, size.bytes-int64(len(record.Key)))
	}
	if len(record.Key) > len(c.longestKey) {
		c.longestKey = slices.Clone(record.Key)
	}
	return nil
}

// trackRepetition updates latest and superseded for the next record.
func (c *fileStats) trackRepetition(record *dump.Record, mode Mode) {
	if c.latest == nil {
		c.latest = map[keyDigest]int64{}
	}
	name := keyDigest{record.DB, xxh3.Hash128(record.Key)}
	earlier, isRepeated := c.latest[name]
	if isRepeated {
		c.superseded.add(earlier)
		c.hasStage[dump.StageValues] = true
	}
	if mode == KeepExisting || chooseStage(record.Type) != dump.StageValues {
		c.latest[name] = c.records
	}
}

// findStage returns the stage that writes a record. A superseded record must precede its successor.
func (c *fileStats) findStage(number int64, t kv.Type) dump.Stage {
	if c.superseded.has(number) {
		return dump.StageValues
	}
	return chooseStage(t)
}
