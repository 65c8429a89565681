package command

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// pagedKeyspace runs commands as the core does: again while pages are missing, and as a long run after an
// abort. It is the tree.Host of long runs.
type pagedKeyspace struct {
	t       *testing.T
	records map[string]Record
	pages   map[tree.ID][]byte
	cache   *tree.Cache
	lastID  tree.ID
	seed    uint64
	now     int64

	level       kv.FormatLevel
	maxValue    int64
	longStrings bool
	reserved    int // the most that a command has passed to ReserveReply

	committed map[string]*Record // as the last command has left them

	phase     pagePhase
	phaseLeft int // commands
	unwritten []*tree.Checkpoint

	pauses         int // of the running command
	lacked, longer int // runs that lacked pages, and long runs
}

// pagePhase is what happens to the pages of a pagedKeyspace during a burst of commands.
type pagePhase int

const (
	pagesCached    pagePhase = iota
	pagesMissing             // each command begins with an empty cache
	pagesUnwritten           // a checkpoint is written only when a command waits for it
	pagePhases
)

// inMemory is a configuration with which no collection has pages.
var inMemory = tree.Config{PageBytes: 1 << 30, Work: math.MaxInt}

func newPagedKeyspace(t *testing.T, cfg tree.Config) *pagedKeyspace {
	s := &pagedKeyspace{t: t, records: map[string]Record{}, pages: map[tree.ID][]byte{}, level: kv.NewestLevel, maxValue: 1000}
	s.dropCache(cfg)
	return s
}

func (s *pagedKeyspace) dropCache(cfg tree.Config) {
	s.cache = tree.NewCache(cfg, func() tree.ID { s.lastID++; return s.lastID })
	s.unwritten = nil
}

// drawLag divides a history into bursts, each with its own pagePhase. Call it before each command.
func (s *pagedKeyspace) drawLag(rng *rand.Rand, cfg tree.Config) {
	const commandsPerLog = 40 // at 50 bytes each, they fill the MaxRecordBytes of tiny pages
	if s.phaseLeft == 0 {
		s.phase, s.phaseLeft = pagePhase(rng.IntN(int(pagePhases))), draw.Burst(rng, commandsPerLog)
	}
	s.phaseLeft--
	if s.phase == pagesMissing {
		s.dropCache(cfg)
	}
}

func (s *pagedKeyspace) finishCheckpoints() {
	for _, p := range s.unwritten {
		s.WriteCheckpoint(p)
	}
	s.unwritten = nil
}

func (s *pagedKeyspace) ReadPages(r *tree.Reader) {
	for _, p := range r.Missing {
		if page := s.pages[p.ID]; page != nil {
			r.Supply(p.ID, page)
		}
	}
}

func (s *pagedKeyspace) Find(key []byte) *Record { return new(s.records[string(key)]) }

func (s *pagedKeyspace) PageLost() { panic("a page does not exist") }

func (s *pagedKeyspace) AwaitCheckpoint(*tree.Checkpoint) { s.finishCheckpoints() }

func (s *pagedKeyspace) Pause() {
	if s.pauses++; s.pauses > 10_000 {
		panic("the command does not end")
	}
}

func (s *pagedKeyspace) WriteCheckpoint(p *tree.Checkpoint) {
	for i := range p.Len() {
		s.pages[p.Page(i).ID] = bytes.Clone(p.Content(i))
	}
	s.cache.Finish(p)
}

// do runs a command, and returns its formatted reply and keyspace events.
func (s *pagedKeyspace) do(words ...string) (reply, events string) {
	defer func() {
		if e := recover(); e != nil {
			panic(fmt.Sprintf("%.200q: %v", words, e))
		}
	}()
	var argv [][]byte
	for _, w := range words {
		argv = append(argv, []byte(w))
	}
	c := Table[slices.IndexFunc(Table, func(c *Command) bool { return c.Name == words[0] || c.Name == words[0]+"|"+words[1] })]
	var a Args
	if !c.AcceptsArgCount(len(argv)) {
		return ArityError(c.Name), ""
	}
	if text := c.ParseArgs(argv, &a, 16); text != "" {
		return text, ""
	}
	a.Flags |= Notify
	reader := &tree.Reader{Cache: s.cache}
	s.seed, s.pauses = s.seed+1, 0
	for range 1000 {
		byKey := map[string]*Record{}
		var rs []*Record
		var as []Args
		for i := range c.KeyIndexes(argv) {
			if byKey[words[i]] == nil {
				stored := s.records[words[i]]
				if !stored.Head().LiveAt(s.now) {
					stored = Record{}
				}
				byKey[words[i]] = new(forkRecord(stored))
			}
			if c.NamesKey {
				a.Value = argv[i]
			} else if c.CountsPairs || c.Step == 2 {
				a.Value = argv[i+1]
			}
			rs, as = append(rs, byKey[words[i]]), append(as, a)
		}
		reader.Begin()
		events = ""
		switch completed := tree.Run(func() {
			e := &Env{Now: s.now, MaxValue: s.maxValue, Trees: reader, Seed: s.seed, Txn: s, Level: s.level, FlatBytes: s.cache.FlatBytes}
			e.LongStrings = s.longStrings
			reply = formatAggregate(c.Do(rs, as, e, func(_ int, ch Change) {
				for _, event := range ch.Events(nil) {
					events += " " + event.Name
				}
			}))
		}); {
		case !completed:
			reader, s.longer = &tree.Reader{Cache: s.cache, Host: s}, s.longer+1
		case reader.Lacks():
			s.ReadPages(reader)
			s.lacked++
		default:
			s.commit(byKey)
			reader.ReleaseCheckpoints()
			return reply, strings.TrimSpace(events)
		}
	}
	panic("the command keeps asking for pages")
}

func (s *pagedKeyspace) commit(byKey map[string]*Record) {
	s.committed = byKey
	for key, r := range byKey {
		if r.Writes > 0 && r.Tree() != 0 {
			if _, begun := s.cache.Writing(r.Value); begun != nil {
				s.unwritten = append(s.unwritten, begun)
			}
		}
		var stored Record
		if r.Live {
			stored.Begin(new(r.Head()), bytes.Clone(r.StoredValue()))
		}
		s.records[key] = stored
	}
	if s.phase != pagesUnwritten {
		s.finishCheckpoints()
	}
}

// formatAggregate is like formatReply, and also checks that an aggregate's N matches its elements.
func formatAggregate(r Reply) string {
	if !r.Kind.IsAggregate() {
		return formatReply(r)
	}
	var all []string
	for rest := r.Bytes; len(rest) > 0; {
		var one Reply
		one, rest = NextReply(rest)
		all = append(all, formatAggregate(one))
	}
	if int64(len(all)) != r.N*(1+BoolToInt(r.Kind == Map || r.Kind == Pairs || r.Kind == Keyed)) {
		return fmt.Sprintf("%d elements, but N is %d", len(all), r.N)
	}
	return "[" + strings.Join(all, " ") + "]"
}

// syntaxFuzzer draws commands from their metadata, so it covers every collection command.
type syntaxFuzzer struct {
	*rand.Rand
	group   string
	repeats int // limit for a repeatable argument other than keys
}

func (f *syntaxFuzzer) pick(words ...string) string { return words[f.IntN(len(words))] }

func (f *syntaxFuzzer) drawArgs(words []string, args []spec.Arg) []string {
	numKeys := 1 + f.IntN(3)
	if len(args) > 0 && args[0].Name == "numfields" {
		numKeys = 1 + f.IntN(40)
	}
	for i := range args {
		a, times := &args[i], 1
		switch {
		case a.Has("optional") && f.IntN(3) > 0:
			continue
		case a.Name == "numkeys", a.Name == "numfields":
			words = append(words, strconv.Itoa(numKeys))
			continue
		case a.Has("multiple") && (a.Type == "key" || a.Name == "weight" || args[0].Name == "numfields"):
			times = numKeys
		case a.Has("multiple"):
			times = 1 + f.IntN(f.repeats)
		}
		if a.Token != "" {
			words = append(words, a.Token)
		}
		for range times {
			switch a.Type {
			case "pure-token":
			case "oneof":
				words = f.drawArgs(words, a.Of[f.IntN(len(a.Of)):][:1])
			case "block":
				words = f.drawArgs(words, a.Of)
			default:
				words = append(words, f.drawWord(a))
			}
		}
	}
	return words
}

func (f *syntaxFuzzer) drawWord(a *spec.Arg) string {
	number := strconv.Itoa(f.IntN(150))
	switch {
	case a.Type == "key" && f.IntN(30) == 0:
		return f.pick("set0", "list0")
	case a.Type == "key":
		return f.group + f.pick("0", "1", "2")
	case a.Type == "pattern":
		return "*1*"
	case a.Name == "cursor":
		return f.pick("0", strconv.Itoa(f.IntN(1<<32)))
	case a.Name == "score", a.Name == "timeout":
		return number
	case a.Name == "min" || a.Name == "max":
		if a.Type == "string" {
			return f.pick("-", "+", "["+number, "("+number)
		}
		return f.pick("-inf", "+inf", number, "("+number)
	case a.Type == "integer", a.Type == "double", a.Name == "start", a.Name == "stop", a.Name == "end":
		return f.pick("0", "1", "-1", "2", "3", number, "-"+number)
	case f.IntN(300) == 0:
		return strings.Repeat("long", 50)
	}
	return number
}

// Every command gives the same replies and events whether its collections are in memory, or in tiny pages
// that are often missing. It neither panics nor loops in the runs that lack pages.
func TestMissingPagesDoNotChangeResults(t *testing.T) {
	commands := slices.DeleteFunc(slices.Clone(Table), func(c *Command) bool {
		return !c.OnCollection() || c.Group == "stream" || c.Group == "json" || c.Group == "bloom"
	})
	fillers := slices.DeleteFunc(slices.Clone(commands), func(c *Command) bool { return !slices.Contains([]string{"hset", "sadd", "rpush", "zadd"}, c.Name) })
	for seed := range require.Seeds(t, uint64(6)) {
		f := syntaxFuzzer{Rand: rand.New(rand.NewPCG(seed, 0))}
		cfg := tree.Config{
			PageBytes: 64, BufferBytes: 64, CheckpointBytes: 200, CheckpointChanges: 8, MaxRecordBytes: 2000, MaxDirtyNodes: 60,
			Work: []int{1000, 1 << 16}[seed%2], CacheBytes: []int{2000, 20_000, 1 << 20}[seed%3],
		}
		paged, reference := newPagedKeyspace(t, cfg), newPagedKeyspace(t, inMemory)
		for range 25 * len(commands) {
			c := commands[f.IntN(len(commands))]
			if f.repeats = 4; f.IntN(8) == 0 {
				c, f.repeats = fillers[f.IntN(len(fillers))], 100
			}
			switch f.group = c.Group; c.Group {
			case "geo":
				f.group = "sorted-set"
			case "generic":
				f.group = f.pick("list", "set", "sorted-set")
			}
			words := f.drawArgs([]string{c.Name}, c.Args)
			if f.IntN(100) == 0 {
				words = []string{"copy", f.group + "0", f.group + "1", "replace"}
			}
			paged.drawLag(f.Rand, cfg)
			paged.now, reference.now = paged.now+1, paged.now+1
			got, gotEvents := paged.do(words...)
			if want, events := reference.do(words...); got != want || gotEvents != events || strings.Contains(got, "but N is") {
				t.Fatalf("seed %d: %.200q\npaged     %.300s (%s)\nin memory %.300s (%s)", seed, words, got, gotEvents, want, events)
			}
		}
		for key, r := range reference.records {
			if !slices.Equal(paged.listItems(key), reference.listItems(key)) || r.Type != paged.records[key].Type {
				t.Errorf("seed %d: %s differs in the end", seed, key)
			}
		}
		if paged.lacked == 0 || paged.longer == 0 {
			t.Errorf("seed %d: %d runs lacked pages, and %d were long", seed, paged.lacked, paged.longer)
		}
	}
}

// listItems returns the items of both trees of a key.
func (s *pagedKeyspace) listItems(key string) (items []string) {
	if s.records[key].Type == kv.TypeString {
		return nil
	}
	s.pauses = 0
	c := (&tree.Reader{Cache: s.cache, Host: s}).OpenSnapshot(s.records[key].Value)
	for t := range tree.Trees {
		for item := range c.Items(t, 0, c.Len(t)) {
			items = append(items, fmt.Sprintf("%d %x %x", t, item.Key, item.Value))
		}
	}
	return items
}

// ReserveReply implements Txn.
func (s *pagedKeyspace) ReserveReply(bytes int) { s.reserved = max(s.reserved, bytes) }

// forkRecord returns a record on which commands can run without affecting r.
func forkRecord(r Record) Record {
	r.Writes, r.Buf, r.ownsValue, r.unwatchedWrites, r.Regrouped = 0, nil, false, 0, false
	return r
}

// In a transaction that lacks pages, COPY makes an incomplete value. The next command must not panic on it.
func TestCommandAfterIncompleteCopy(t *testing.T) {
	cfg := tinyDocuments
	cfg.PageBytes = 64
	text := strings.Repeat("x", 800)
	s := newPagedKeyspace(t, cfg)
	s.do("json.set", "document", "$", `{"n":0,"text":"`+text+`"}`)
	for range 2 { // the second edit moves the pieces out of the record
		s.do("json.numincrby", "document", "$.n", "1")
	}
	s.do("append", "string", text)
	for source, lines := range map[string][]string{
		"document": {"json.get copy $.n", "json.numincrby copy $.n 1", "json.mset copy $.n 2", "dump copy"},
		"string":   {"get copy", "strlen copy", "append copy x", "setbit copy 9 1", "bitcount copy", "dump copy"},
	} {
		for _, line := range lines {
			s.dropCache(cfg)
			from, to := forkRecord(s.records[source]), Record{}
			e := &Env{MaxValue: s.maxValue, Trees: &tree.Reader{Cache: s.cache}, Txn: s, Level: s.level, FlatBytes: cfg.FlatBytes}
			argv := bytes.Fields([]byte(line))
			c := Table[slices.IndexFunc(Table, func(c *Command) bool { return c.Name == string(argv[0]) })]
			args := make([]Args, 1)
			c.ParseArgs(argv, &args[0], 16)
			e.Trees.Begin()
			tree.Run(func() {
				from.copyCollectionTo(&to, e)
				c.Do([]*Record{&to}, args, e, nil)
			})
			if !e.Trees.Lacks() {
				t.Errorf("%s: the run has all pages of the %s", line, source)
			}
		}
	}
}
