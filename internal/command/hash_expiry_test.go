package command_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestFieldExpiryCommands(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.Now = 10_000
	s.ExpectReplies(`
		hexpire h 1 fields 1 a → [-2] ()
		hset h a 1 b 2 c 3 d 4 → 4
		hpexpire h 1500 fields 2 a x → [1 -2] (hexpire)
		httl h fields 3 a b x → [2 -1 -2]
		object encoding h → listpackex
		hexpiretime h fields 1 a → [12]
		hexpireat h 1 gt fields 2 a b → [0 0] ()
		hexpireat h 1 nx fields 2 a d → [0 2] (hdel)
		hincrby h a 1 → 2
		hpttl h fields 1 a → [1500]
		hsetex h fnx px 100 fields 2 e 5 e 6 → 1 (hset hexpire)
		hsetex h fxx fields 2 e 5 x 6 → 0 ()
		hgetex h persist fields 2 e b → [6 2] (hpersist)
		hgetex h persist fields 1 e → [6] ()
		hgetex h px 0 fields 2 e e → [6 nil] (hdel)
		hscan h 0 novalues match [ab] → [0 [a b]]
		hexpire h -1 fields 1 a → ERR invalid expire time, must be >= 0
		hpexpireat h 70368744177664 fields 1 a → ERR invalid expire time in 'hpexpireat' command
		hexpire h 9223372036854775807 fields 1 a → ERR invalid expire time in 'hexpire' command
		hexpire h 1 nx xx fields 1 a → ERR Mandatory argument FIELDS is missing or not at the right position
		hexpire h 1 nx fields 1 → ERR The ` + "`numfields`" + ` parameter must match the number of arguments
		hgetex h ex 1 fields → ERR Mandatory argument FIELDS is missing or not at the right position
		httl h fields 0 a → ` + command.ErrFieldCount + `
		hsetex h ex 1 keepttl fields 1 a 1 → ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified
		hsetex h fnx fields 2 a 1 → ERR wrong number of arguments for 'hsetex' command
		hsetex h fnx ex 1 fields → ERR wrong number of arguments for 'hsetex' command
		hsetex h nx fields 1 a 1 → ERR unknown argument: nx
		sadd s a → 1
		sscan s 0 novalues → ERR NOVALUES option can only be used in HSCAN
		httl s fields 1 a → WRONGTYPE`)
	s.Now += 1500
	s.ExpectReplies(`
		hgetall h → [b 2 c 3]
		hdel h a → 0 ()
		hincrby h a 5 → 5 (hexpired hincrby)
		hkeys h → [b c a]
		hgetdel h fields 3 a b c → [5 2 3] (hdel del)`)
}

// Stored hashes with expiring fields must stay readable.
func TestOptionsMayFollowTheFields(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.Now = 10_000
	s.ExpectReplies(`
		hsetex h fields 2 a 1 ex 5 px 700 → 1
		hpttl h fields 2 a ex → [700 700]
		hsetex h fnx fields 1 a 2 keepttl → 0
		hsetex h ex 1 fields 1 a 2 px 1 → ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified
		hsetex h fields 1 a 2 b 3 → ERR wrong number of arguments for 'hsetex' command
		hsetex h fields 1 a 2 ex → ERR value is not an integer or out of range
		hgetex h fields 1 a persist → [1]
		hpexpire h 900 fields 2 a ex nx → [1 0]
		hpexpire h 900 fields 2 a nx → [1 -2]
		hgetex h fields 1 ex px 300 → [5]
		hpttl h fields 2 a ex → [900 300]
		hgetex h fields 1 a ex → ERR value is not an integer or out of range
		hexpire h 1 nx fields 1 a xx → ERR Mandatory argument FIELDS is missing or not at the right position
		hexpire h 1 fields 9223372036854775807 a nx → ERR The ` + "`numfields`" + ` parameter must match the number of arguments`)
}

func TestFieldExpiryFormat(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.ExpectReplies("hsetex h pxat 258 fields 1 a 1 → 1\npexpireat h 512 → 1")
	r := s.Records["h"]
	got := fmt.Sprintf("%q %x %d %d", listStoredItems(s, "h"), r.StoredValue()[len(r.Value):], r.Head().Type, r.Head().Expiry)
	want := `["0 e6c632b661 01820231" "1  01" "1 0000000000000102e6c632b661 "] 000200000000000002010000000000000201000000000000 6 258`
	require.Equal(t, got, want)
}

// A command's work does not grow with the number of fields that have expired.
func TestExpiredFieldsCostNoWork(t *testing.T) {
	s := keyspace.NewPaged(t, tree.DefaultConfig())
	for i := 0; i < 20_000; i += 500 {
		s.ExpectReplies("hsetex h px 10 fields 500 " + keyspace.Numbered("f# v", i, i+500) + " → 1")
	}
	s.ExpectReplies("hset h " + keyspace.Numbered("g# v", 0, 500) + " → 500")
	s.Now, s.Longer = 10, 0
	s.Cache.Work = 4000
	s.ExpectReplies(`
		hlen h → 500
		hget h f1 → nil
		hsetnx h f2 w → 1 (hexpired hset)
		hpexpire h 5 fields 1 f2 → [1] (hexpired hexpire)
		watch h → OK`)
	if field, _ := s.Do("hrandfield", "h"); s.Longer > 0 || field[0] != 'g' && field != "f2" {
		t.Errorf("%d commands needed a long run, and HRANDFIELD returned %s", s.Longer, field)
	}
}

// A filtered range gives the same items in slices, also if one is read twice.
func TestSlicesOfHashWithExpiredFields(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.Do(strings.Fields("hsetex h px 10 fields 600 " + keyspace.Numbered("f# v", 0, 600))...)
	s.Do(strings.Fields("hsetex h px 20 fields 50 " + keyspace.Numbered("g# v", 0, 50))...)
	r, e := s.Records["h"], &command.Env{Now: 10, Trees: &tree.Reader{Cache: s.Cache}}
	stream := command.TakeSnapshot.Run(&r, nil, e).Stream
	c := e.Trees.OpenSnapshot(stream.Record)
	var got []byte
	neverFull := func(int) bool { return false }
	for skip := 0; skip < stream.To; skip += 7 {
		stream.Read(c, skip, 3, neverFull)
		got = append(got, stream.Read(c, skip, 7, neverFull).Bytes...)
	}
	text := keyspace.Format(command.Reply{Kind: command.Array, N: 150, Bytes: got})
	if whole := stream.Read(c, 0, 99, neverFull); string(got) != string(whole.Bytes) || strings.Count(text, " v 20") != 50 || r.SawExpired != 10 {
		t.Errorf("the slices are %s, and the command saw the expiry %d", text, r.SawExpired)
	}
}

// modelHash is a hash whose fields vanish at the moment at which they expire.
type modelHash struct {
	values map[string]string
	expiry map[string]int64 // only of the fields that have one
	keyTTL int64
}

type fieldModel struct {
	keys map[string]*modelHash
	now  int64
}

// open returns a key's hash without what has expired. A hash without fields does not exist.
func (m *fieldModel) open(key string) *modelHash {
	h := m.keys[key]
	if h != nil {
		maps.DeleteFunc(h.values, func(name, _ string) bool { return h.expiry[name] != 0 && h.expiry[name] <= m.now })
		maps.DeleteFunc(h.expiry, func(name string, _ int64) bool { return h.values[name] == "" })
	}
	if h == nil || len(h.values) == 0 || h.keyTTL != 0 && h.keyTTL <= m.now {
		h = &modelHash{values: map[string]string{}, expiry: map[string]int64{}}
		m.keys[key] = h
	}
	return h
}

// eachField returns the array of reply's results. missing is that of a field that does not exist.
func (m *fieldModel) eachField(h *modelHash, names []string, missing string, reply func(name string) any) string {
	var all []string
	for _, name := range names {
		if h.values[name] == "" || h.expiry[name] != 0 && h.expiry[name] <= m.now {
			all = append(all, missing)
		} else {
			all = append(all, fmt.Sprint(reply(name)))
		}
	}
	return "[" + strings.Join(all, " ") + "]"
}

// drawFieldCommand returns a command on some fields and its reply, and applies it.
func (m *fieldModel) drawFieldCommand(rng *rand.Rand, key string, names []string) (line, reply string) {
	h, list := m.open(key), fmt.Sprintf("fields %d %s", len(names), strings.Join(names, " "))
	at := m.now - 5 + rng.Int64N(1<<rng.IntN(12))
	switch rng.IntN(7) {
	case 0, 1:
		condition := []string{"", "nx", "xx", "gt", "lt"}[rng.IntN(5)]
		return fmt.Sprintf("hpexpireat %s %d %s %s", key, at, condition, list), m.eachField(h, names, "-2", func(name string) any {
			old := h.expiry[name]
			if !map[string]bool{"": true, "nx": old == 0, "xx": old != 0, "gt": old != 0 && at > old, "lt": old == 0 || at < old}[condition] {
				return 0
			}
			h.expiry[name] = at
			return 1 + command.BoolToInt(at <= m.now)
		})
	case 2:
		return "hpexpiretime " + key + " " + list, m.eachField(h, names, "-2", func(name string) any { return h.expiry[name] - command.BoolToInt(h.expiry[name] == 0) })
	case 3:
		return "hpersist " + key + " " + list, m.eachField(h, names, "-2", func(name string) any {
			defer delete(h.expiry, name)
			return 1 - 2*command.BoolToInt(h.expiry[name] == 0)
		})
	case 4:
		return fmt.Sprintf("hgetex %s px %d %s", key, at-m.now+5, list), m.eachField(h, names, "nil", func(name string) any {
			h.expiry[name] = at + 5
			return h.values[name]
		})
	case 5:
		return "hgetdel " + key + " " + list, m.eachField(h, names, "nil", func(name string) any {
			defer delete(h.values, name)
			return h.values[name]
		})
	}
	return "hmget " + key + " " + strings.Join(names, " "), m.eachField(h, names, "nil", func(name string) any { return h.values[name] })
}

// drawSet is like drawFieldCommand, for HSETEX.
func (m *fieldModel) drawSet(rng *rand.Rand, key string, names []string) (line, reply string) {
	h, value, at := m.open(key), strconv.Itoa(rng.IntN(1000)), m.now-5+rng.Int64N(1<<rng.IntN(13))
	condition := []string{"", "", "", "fnx", "fxx"}[rng.IntN(5)]
	timed := fmt.Sprint("pxat ", at)
	option := []string{"", "keepttl", timed, timed, timed, timed}[rng.IntN(6)]
	line = fmt.Sprintf("hsetex %s %s %s fields %d %s %s", key, condition, option, len(names), strings.Join(names, " "+value+" "), value)
	if condition != "" && slices.ContainsFunc(names, func(name string) bool { return (h.values[name] != "") != (condition == "fxx") }) {
		return line, "0"
	}
	for _, name := range names {
		if h.values[name] = value; option == timed {
			h.expiry[name] = at
		} else if option == "" {
			delete(h.expiry, name)
		}
	}
	return line, "1"
}

// drawOther is like drawFieldCommand, for the commands on one field or on the whole key.
func (m *fieldModel) drawOther(rng *rand.Rand, key, name string) (line, reply string) {
	h := m.open(key)
	exists, has := command.BoolToInt(len(h.values) > 0), command.BoolToInt(h.values[name] != "")
	switch rng.IntN(12) {
	case 0:
		n, _ := strconv.Atoi(h.values[name])
		h.values[name] = strconv.Itoa(n + 1)
		return "hincrby " + key + " " + name + " 1", h.values[name]
	case 1:
		delete(h.values, name)
		return "hdel " + key + " " + name, fmt.Sprint(has)
	case 2:
		h.values[name], h.expiry[name] = "7", 0
		return "hset " + key + " " + name + " 7", fmt.Sprint(1 - has)
	case 3:
		h.keyTTL = m.now + rng.Int64N(3000)
		return fmt.Sprint("pexpireat ", key, " ", h.keyTTL), fmt.Sprint(exists)
	case 4:
		had := command.BoolToInt(h.keyTTL != 0)
		h.keyTTL = 0
		return "persist " + key, fmt.Sprint(had)
	case 5, 6:
		return "pexpiretime " + key, fmt.Sprint(h.keyTTL - command.BoolToInt(h.keyTTL == 0) - 1 + exists)
	case 7:
		if exists == 1 && key != "c" {
			m.keys["c"] = &modelHash{maps.Clone(h.values), maps.Clone(h.expiry), h.keyTTL}
			return "copy " + key + " c replace", "1"
		}
	case 8:
		if exists == 1 && key == "c" {
			m.keys["b"], m.keys["c"] = h, nil
			return "rename c b", "OK"
		}
	}
	return "hlen " + key, fmt.Sprint(len(h.values))
}

// checkListings compares the commands that list or sample a hash with the model.
func (m *fieldModel) checkListings(s *keyspace.Paged, rng *rand.Rand, key string) {
	words := func(command string) []string {
		reply, _ := s.Do(strings.Fields(command)...)
		return strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(reply))
	}
	h := m.open(key)
	want := slices.Sorted(maps.Keys(h.values))
	var scanned []string
	for cursor := "-0"; cursor != "0"; {
		page := words("hscan " + key + " " + cursor + " novalues count 40")
		cursor, scanned = page[0], append(scanned, page[1:]...)
	}
	for _, got := range [][]string{words("hkeys " + key), scanned} {
		if slices.Sort(got); !slices.Equal(got, want) {
			s.T.Fatalf("%s lists %v, want %v", key, got, want)
		}
	}
	count := rng.IntN(2*len(want)+4) - len(want)/2 - 2
	got := words(fmt.Sprint("hrandfield ", key, " ", count))
	size := max(min(count, len(want)), -count*min(1, len(want)))
	if slices.Sort(got); len(got) != size || count > 0 && len(slices.Compact(slices.Clone(got))) != size ||
		slices.ContainsFunc(got, func(name string) bool { return h.values[name] == "" }) {
		s.T.Fatalf("hrandfield %s %d returns %v of %v", key, count, got, want)
	}
}

// purge runs PurgeFields on a key, as a long run.
func purge(s *keyspace.Paged, key string) {
	stored := s.Records[key]
	if r := stored; r.Head().LiveAt(s.Now) {
		reader := &tree.Reader{Cache: s.Cache, Host: s}
		command.PurgeFields.Run(&r, &command.Args{}, &command.Env{Now: s.Now, Trees: reader})
		s.Commit(map[string]*command.Record{key: &r})
		reader.ReleaseCheckpoints()
	}
}

// Redis 7.0 has no field expiry, so a model takes its place. Every third seed has tiny pages.
func TestFieldExpiryAgainstModel(t *testing.T) {
	tiny := tree.Config{PageBytes: 64, BufferBytes: 64, CheckpointBytes: 200, CheckpointChanges: 8, MaxRecordBytes: 2000, MaxDirtyNodes: 60, Work: 1 << 14, CacheBytes: 20_000}
	for seed := range require.Seeds(t, uint64(6)) {
		rng, fields := rand.New(rand.NewPCG(seed, 39)), []int{4, 900}[seed%2]
		s := keyspace.NewPaged(t, []tree.Config{keyspace.InMemory, tiny, tree.DefaultConfig()}[seed%3])
		m := fieldModel{keys: map[string]*modelHash{}, now: 100}
		for i := range 1500 {
			m.now += rng.Int64N(1 << rng.IntN(7))
			s.Now = m.now
			s.DrawLag(rng, s.Cache.Config)
			key, names := []string{"a", "a", "b", "c"}[rng.IntN(4)], make([]string, 1+rng.IntN(1+fields>>rng.IntN(12)))
			for i := range names {
				names[i] = fmt.Sprint("f", rng.IntN(fields))
			}
			command, want := "exists "+key, fmt.Sprint(min(1, len(m.open(key).values)))
			switch kind := rng.IntN(20); {
			case kind < 6:
				command, want = m.drawFieldCommand(rng, key, names)
			case kind < 11:
				command, want = m.drawSet(rng, key, names)
			case kind < 17:
				command, want = m.drawOther(rng, key, names[0])
			case kind == 17:
				m.checkListings(s, rng, key)
			case kind == 18:
				purge(s, key)
			}
			if got, _ := s.Do(strings.Fields(command)...); got != want {
				t.Fatalf("seed %d, command %d at %d: %.200s\ngot  %.300s\nwant %.300s", seed, i, m.now, command, got, want)
			}
			if r := s.Records[key]; r.Live && r.Head().Type.Visible() != kv.TypeHash || r.Live && !r.Head().Valid() {
				t.Fatalf("seed %d: %.200s leaves the head %+v", seed, command, r.Head())
			}
		}
	}
}
