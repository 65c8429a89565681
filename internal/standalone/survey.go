package standalone

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/aof"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/standalone/volume"
)

const (
	// maxSampled keys estimate the memory of all keys to about a hundredth.
	maxSampled = 1 << 14
	// maxUndecided limits the keys that wait for the command that gives them a TTL.
	maxUndecided = 1 << 12
	pinnedBits   = 1 << 22
	// A collection of more than smallCollectionBytes has pages, whose keys take about 1/pageShare of its
	// size.
	smallCollectionBytes, pageShare = 16 << 10, 40
)

// survey estimates the memory that Redis' files need, and finds the keys that a cache may leave out. Its own
// memory is bounded.
type survey struct {
	policy wire.Policy
	now    int64 // Unix milliseconds; a key of a dump that expires earlier takes no memory
	db     int
	// splitAbove is the length in bytes above which a string is loaded in parts.
	splitAbove int64

	sample              map[keyID]int64 // the memory of one existing key in weight
	weight              uint64          // a power of two
	keyBytes, pageBytes int64
	peakBytes           int64 // of their sum

	largestKey   string // has the longest string or member
	largestBytes int64
	secondBytes  int64 // of the next longest, or of the longest in a command, which the import holds too

	// pinned is a bitmap of the names that must be imported: the policy protects them, or another key depends
	// on them. A collision only keeps one more key.
	pinned    [pinnedBits / 8]byte
	undecided map[keyID]struct{} // were last written without a TTL
}

type keyID struct {
	db   int
	name uint64 // a hash: its low bits select the sample, and its high bits the keys to leave out
}

func (k keyID) pinnedBit() (index uint64, mask byte) {
	n := k.name >> 20 % pinnedBits
	return n / 8, 1 << (n % 8)
}

func newSurvey(policy wire.Policy, now, splitAbove int64) *survey {
	return &survey{policy: policy, now: now, splitAbove: splitAbove, weight: 1, sample: map[keyID]int64{}, undecided: map[keyID]struct{}{}}
}

// readSource adds all files of a source.
func (s *survey) readSource(ctx context.Context, from volume.Source) error {
	defer s.pinUndecided()
	if from.AppendOnly == nil {
		return readFile(ctx, from.Name, func(f *os.File) error { return s.readDump(f) })
	}
	for _, path := range from.AppendOnly {
		if err := readFile(ctx, path, s.readAppendOnly); err != nil {
			return err
		}
	}
	return nil
}

func readFile(ctx context.Context, path string, read func(*os.File) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	stop := context.AfterFunc(ctx, func() { _ = file.Close() })
	defer stop()
	return read(file)
}

func (s *survey) readAppendOnly(file *os.File) error {
	dumpBytes, _, err := aof.MeasureDump(file)
	if err == nil && dumpBytes > 0 {
		err = s.readDump(io.NewSectionReader(file, 0, dumpBytes))
	}
	s.db = 0
	in := aof.NewSplittingReader(io.NewSectionReader(file, dumpBytes, math.MaxInt64-dumpBytes), s.splitAbove)
	for err == nil {
		var commands [][]string
		commands, err = in.Next()
		for _, words := range commands {
			for _, part := range aof.SplitByKey(words) {
				s.addCommand(part)
			}
		}
	}
	if err == io.EOF || errors.Is(err, aof.ErrTruncated) {
		return nil
	}
	return err
}

func (s *survey) readDump(file io.Reader) error {
	records, err := dump.Open(file)
	if err != nil {
		return err
	}
	return dump.ForEachRecord(records, s.addRecord)
}

func (s *survey) addRecord(r *dump.Record) (err error) {
	if r.Expiry > 0 && r.Expiry <= s.now {
		return nil
	}
	key, id := string(r.Key), keyID{r.DB, xxh3.Hash(r.Key)}
	var collectionBytes int64
	switch {
	case r.Type == kv.TypeString && r.Size > s.splitAbove:
		collectionBytes, err = staging.MeasureString(r.Value, r.Size)
	case r.Type == kv.TypeString:
		s.addValue(key, r.Size)
	default:
		err = r.Members(func(m *dump.Member) error {
			s.addValue(key, m.Size())
			collectionBytes += min(staging.StoredBytes(r.Type, m), 4<<10) // a longer member is one page
			return nil
		})
	}
	if collectionBytes > smallCollectionBytes {
		s.pageBytes += collectionBytes / pageShare
	}
	if r.Expiry == 0 && s.needsTTL() {
		s.pin(id)
	}
	s.addKey(id, key)
	return err
}

func (s *survey) addCommand(words []string) {
	name, keys := strings.ToUpper(words[0]), aof.FindKeys(words)
	switch name {
	case "SELECT":
		s.db, _ = strconv.Atoi(words[len(words)-1])
	case "FLUSHALL", "FLUSHDB":
		s.dropSampled(func(id keyID) bool { return name == "FLUSHALL" || id.db == s.db })
	case "SWAPDB":
		s.pinUndecided()
	case "SORT":
		if slices.ContainsFunc(words, func(w string) bool { return strings.Contains(w, "*") }) {
			s.policy = wire.NoEviction // its result may depend on any key
		}
	}
	for _, key := range keys {
		id := keyID{s.db, xxh3.HashString(key)}
		if name == "DEL" || name == "UNLINK" {
			s.removeKey(id)
			continue
		}
		s.addKey(id, key)
		switch {
		case len(keys) > 1 || name == "MOVE":
			s.pin(id)
		case name == "PEXPIREAT", name == "SET" && len(words) == 5 && strings.EqualFold(words[3], "PXAT"):
			delete(s.undecided, id)
		case s.needsTTL():
			if len(s.undecided) >= maxUndecided {
				s.pinUndecided()
			}
			s.undecided[id] = struct{}{}
		}
	}
	if len(keys) > 0 {
		for _, word := range words {
			s.addValue(keys[0], int64(len(word)))
			s.secondBytes = max(s.secondBytes, int64(len(word)))
		}
	}
}

func (s *survey) addValue(key string, bytes int64) {
	s.secondBytes = max(s.secondBytes, min(bytes, s.largestBytes))
	if bytes > s.largestBytes {
		s.largestKey, s.largestBytes = key, bytes
	}
}

func (s *survey) addKey(id keyID, key string) {
	if id.name%s.weight == 0 && s.sample[id] == 0 {
		s.sample[id] = keydir.SizeOf([]byte(key))
		s.keyBytes += s.sample[id] * int64(s.weight)
	}
	if len(s.sample) > maxSampled {
		s.weight *= 2
		s.dropSampled(func(id keyID) bool { return id.name%s.weight != 0 })
	}
	s.peakBytes = max(s.peakBytes, s.keyBytes+s.pageBytes)
}

func (s *survey) removeKey(id keyID) {
	s.keyBytes -= s.sample[id] * int64(s.weight)
	delete(s.sample, id)
	delete(s.undecided, id)
}

func (s *survey) dropSampled(drops func(keyID) bool) {
	maps.DeleteFunc(s.sample, func(id keyID, _ int64) bool { return drops(id) })
	s.keyBytes = 0
	for _, bytes := range s.sample {
		s.keyBytes += bytes * int64(s.weight)
	}
}

func (s *survey) needsTTL() bool { return s.policy&wire.OnlyVolatile != 0 }

func (s *survey) pin(id keyID) {
	index, mask := id.pinnedBit()
	s.pinned[index] |= mask
}

func (s *survey) pinUndecided() {
	for id := range s.undecided {
		s.pin(id)
	}
	clear(s.undecided)
}

func (s *survey) mayEvict(id keyID) bool {
	index, mask := id.pinnedBit()
	return s.policy != wire.NoEviction && s.pinned[index]&mask == 0
}

// measurePinned estimates the memory of the keys that must be imported.
func (s *survey) measurePinned() (sum int64) {
	for id, bytes := range s.sample {
		if !s.mayEvict(id) {
			sum += bytes * int64(s.weight)
		}
	}
	return sum
}

// chooseEvicted returns a transfer.Options.Omits with which the keys take about so many bytes, or only the
// pinned ones remain.
func (s *survey) chooseEvicted(bytes int64) func(key []byte) bool {
	pinned := s.measurePinned()
	kept := float64(bytes-pinned) / float64(max(1, s.peakBytes-pinned))
	return func(key []byte) bool {
		id := keyID{name: xxh3.Hash(key)}
		return string(key) != command.IndexesKey && s.mayEvict(id) && float64(id.name)/math.MaxUint64 >= kept
	}
}
