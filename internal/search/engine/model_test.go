package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The model shares no code with the index. Its documents are structs, and a query is a predicate on them, which is
// generated together with the query's text.
type modelDocument struct {
	key                 string
	seq                 uint64
	expiry, fieldExpiry int64
	failed              bool

	// Each field has a list of values. A hash has at most one.
	tags    []string
	numbers []float64
	points  [][2]float64
	vectors [][]float32
	texts   [2][]string // title and body
}

const (
	hashSchema = "SCHEMA tag TAG INDEXMISSING n NUMERIC at GEO title TEXT WEIGHT 2 SORTABLE body TEXT NOSTEM " +
		"v VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2"
	jsonSchema = "ON JSON SCHEMA $.tag[*] AS tag TAG SEPARATOR , INDEXMISSING $.n AS n NUMERIC $.at[*] AS at GEO " +
		"$.title AS title TEXT WEIGHT 2 SORTABLE $.body[*] AS body TEXT NOSTEM " +
		"$.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2"
)

// vectorPaths replace the vector's path in jsonSchema. $.v has one match, and the others have one for each vector.
var vectorPaths = []string{"$.chunks[*].v", "$.v", "$..v", "$.v[*]"}

var (
	modelTags   = []string{"red", "Red", "green", "a b", "x|y", "a-b}", "größe", "$p", "*"}
	modelWords  = strings.Fields("run Runs running cat cats dog the and über Über x1 cot")
	modelNames  = strings.Fields("INV-1001 inv-1002 inv-100 gpt-4 gpt-4-turbo gpt-3.5-turbo cat-inv-1001 4-100 the-4 cats-4")
	modelStems  = map[string]string{"runs": "run", "running": "run", "cats": "cat"}
	textNames   = [2]string{"title", "body"}
	textWeights = [2]float64{2, 1}
	sortFields  = []string{"", "n", "tag", "title", "body"}
)

type model struct {
	*rand.Rand
	t         *testing.T
	json      bool
	chunked   bool // each vector of a JSON document is in an object of its own
	keys      int
	index     *Index
	shelf     *fakeShelf
	documents map[string]*modelDocument
	seq       uint64
	now       int64
	live      []*modelDocument // during a query
	params    []string
}

func pick[T any](m *model, list []T) T { return list[m.IntN(len(list))] }

func TestIndexEqualsScan(t *testing.T) {
	for seed := range require.Seeds(t, 24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{Rand: rand.New(rand.NewPCG(uint64(seed), 1)), t: t, documents: map[string]*modelDocument{}, now: 1}
			m.json = seed%2 == 1
			m.keys = []int{40, 150, 1200, 5, 40, 150}[seed/2%6] // the largest has terms with bitmaps
			schema := hashSchema
			if m.json {
				path := vectorPaths[seed/2%len(vectorPaths)]
				m.chunked = !strings.HasPrefix(path, "$.v")
				schema = strings.Replace(jsonSchema, "$.v AS", path+" AS", 1)
			}
			m.shelf = newFakeShelf(t, uint64(seed))
			m.index = New(must(ParseDefinition(split(schema))), testRowBytes, m.shelf)
			for round := range 12 {
				writes := m.IntN(m.keys)
				if round%2 == 1 {
					writes = draw.Burst(m.Rand, max(m.keys, pageLists))
				}
				m.change(writes)
				m.checkRows()
				for range 3 + 600/max(m.keys, 40) {
					m.checkQuery()
				}
				for range 1 + 200/max(m.keys, 40) {
					m.checkHybrid()
				}
			}
			m.checkEmptying()
		})
	}
}

func (m *model) change(writes int) {
	m.shelf.refusals = pick(m, []float64{0, 0.3, 0.3, 1})
	removalOdds := pick(m, []int{2, 10, 10})
	for range writes {
		key := fmt.Sprint("k", m.IntN(m.keys))
		if m.IntN(removalOdds) == 0 {
			delete(m.documents, key)
			m.index.Put(key, pick(m, []*command.Document{nil, {Head: headOf(kv.TypeString, 1)}}))
		} else if old := m.documents[key]; old != nil && m.IntN(2) == 0 {
			m.put(m.generateRewrite(old))
			m.checkVectors(m.documents[key], old)
		} else {
			m.put(m.generateDocument(key))
		}
	}
	m.now += int64(m.IntN(4))
	m.index.RemoveExpired(m.now, m.IntN(5))
	if m.IntN(3) == 0 {
		m.replaceIndex()
	}
}

// replaceIndex loads or compacts the index, after attempts that fail halfway.
func (m *model) replaceIndex() {
	old, saved := m.index, save(m.index)
	loadFrom := func(b []byte) (*Index, error) {
		return Load(old.Definition(), fillFrom(bytes.NewReader(b)), math.MaxInt64, testRowBytes, m.shelf)
	}
	proceed := func() error { return nil }
	_, err := loadFrom(saved[:len(saved)-1])
	require.Equal(m.t, err != nil, true)
	if halved, err := old.Compact(old.Memory()/2, proceed); err == nil {
		halved.Close()
	}
	if m.IntN(2) == 0 {
		m.index = must(loadFrom(saved))
	} else {
		m.index = must(old.Compact(math.MaxInt64, proceed))
	}
	old.Close()
}

func (m *model) put(d *modelDocument) {
	m.documents[d.key] = d
	encoded := m.encode(d)
	if d.failed && m.IntN(2) == 0 {
		d.fieldExpiry = 0
		m.index.PutFailure(d.key, encoded.Head, "damaged")
	} else {
		m.index.Put(d.key, encoded)
	}
	clear(encoded.Content) // the index must not alias it
}

func generate[T any](m *model, one func() T) (values []T) {
	count := min(m.IntN(5), 1)
	if m.json {
		count = m.IntN(4)
	}
	for range count {
		values = append(values, one())
	}
	return values
}

func (m *model) generateDocument(key string) *modelDocument {
	m.seq += uint64(m.IntN(2)) // the keys of a transaction share a version
	d := &modelDocument{key: key, seq: m.seq + 1, failed: m.IntN(20) == 0}
	if m.IntN(4) == 0 {
		d.expiry = m.now + int64(m.IntN(12))
	}
	if m.IntN(4) == 0 {
		d.fieldExpiry = m.now + int64(m.IntN(12))
	}
	d.tags = generate(m, func() string { return m.join(m.generateTag, " ,") })
	d.numbers = generate(m, m.generateNumber)
	d.points = generate(m, m.generatePoint)
	d.vectors = generate(m, m.generateVector)
	for i := range d.texts {
		d.texts[i] = generate(m, func() string { return m.join(m.generateWordOrName, pick(m, []string{" ", ", ", "-"})) })
	}
	return d
}

// generateRewrite returns a document with a new version and expiry, in which at most one indexed field has changed.
// In JSON, the change often affects only one of the field's values.
func (m *model) generateRewrite(old *modelDocument) *modelDocument {
	d := m.generateDocument(old.key)
	changed := m.IntN(12)
	d.tags = rewriteValues(m, changed == 0, old.tags, d.tags)
	d.numbers = rewriteValues(m, changed == 1, old.numbers, d.numbers)
	d.points = rewriteValues(m, changed == 2, old.points, d.points)
	for i := range d.texts {
		d.texts[i] = rewriteValues(m, changed == 3+i, old.texts[i], d.texts[i])
	}
	d.vectors = rewriteValues(m, changed >= 9, old.vectors, d.vectors) // more often, because only they have digests
	return d
}

// rewriteValues returns the values of a field after a rewrite: the old ones, the fresh ones, or the old ones with one
// replacement, insertion, deletion or swap at any position.
func rewriteValues[T any](m *model, changes bool, old, fresh []T) []T {
	if !changes {
		return old
	}
	if !m.json || len(old) == 0 || len(fresh) == 0 {
		return fresh
	}
	values, i := slices.Clone(old), m.IntN(len(old))
	switch m.IntN(6) {
	case 0:
		return fresh
	case 1:
		return slices.Insert(values, m.IntN(len(old)+1), fresh[0])
	case 2:
		return slices.Delete(values, i, i+1)
	case 3:
		values[0], values[i] = values[i], values[0]
	default:
		values[i] = fresh[0]
	}
	return values
}

// checkVectors searches a rewritten document for its present and former vectors. Random queries rarely meet a stale
// one before the next write replaces it.
func (m *model) checkVectors(d, old *modelDocument) {
	if d.failed || m.hasExpired(d) || slices.EqualFunc(d.vectors, old.vectors, slices.Equal) {
		return
	}
	for _, target := range slices.Concat(d.vectors, old.vectors) {
		got, err := search(m.index, m.now,
			"@v:[VECTOR_RANGE 0.5 $p]", "INKEYS", "1", d.key, "DIALECT", "2", "PARAMS", "2", "p", blobOf(target))
		require.NoError(m.t, err)
		if (got.Total == 1) != (d.distanceTo(target) == 0) {
			m.t.Fatalf("%s was rewritten from %v to %v, and has %d hits for %v",
				d.key, old.vectors, d.vectors, got.Total, target)
		}
	}
}

func (m *model) join(one func() string, separator string) string {
	var list []string
	for range 1 + m.IntN(1+m.IntN(6)) {
		list = append(list, one())
	}
	return strings.Join(list, separator)
}

func (m *model) generateTag() string {
	if m.IntN(3) == 0 {
		return fmt.Sprint("id", m.IntN(m.keys))
	}
	return pick(m, modelTags)
}

func (m *model) generateWordOrName() string {
	if m.IntN(6) == 0 {
		return pick(m, modelNames)
	}
	return m.generateWord()
}

func (m *model) generateWord() string {
	if m.IntN(6) == 0 {
		return fmt.Sprint("w", m.IntN(m.keys))
	}
	return pick(m, modelWords)
}

func (m *model) generateNumber() float64   { return float64(m.IntN(20)-10) / 2 }
func (m *model) generatePoint() [2]float64 { return [2]float64{float64(m.IntN(5)), float64(m.IntN(5))} }

func (m *model) generateVector() []float32 {
	return []float32{float32(m.IntN(5)), float32(m.IntN(5)), float32(-m.IntN(5))}
}

func (m *model) encode(d *modelDocument) (encoded *command.Document) {
	fields := map[string][]any{"other": {m.IntN(1000)}} // is not indexed, and moves the fields behind it
	for _, tag := range d.tags {
		fields["tag"] = append(fields["tag"], tag)
	}
	for _, n := range d.numbers {
		fields["n"] = append(fields["n"], n)
	}
	for _, p := range d.points {
		fields["at"] = append(fields["at"], fmt.Sprint(p[0], ",", p[1]))
	}
	for _, v := range d.vectors {
		fields["v"] = append(fields["v"], v)
	}
	for i, name := range textNames {
		for _, text := range d.texts[i] {
			fields[name] = append(fields[name], text)
		}
	}
	if d.failed {
		fields["v"] = []any{[]float32{1}}
	}
	if m.chunked {
		for _, v := range fields["v"] {
			fields["chunks"] = append(fields["chunks"], map[string]any{"other": m.IntN(1000), "v": v})
		}
		delete(fields, "v")
	}
	if m.json {
		encoded = jsonOf(d.seq, string(must(json.Marshal(fields))))
	} else {
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			value := fmt.Sprint(fields[name][0])
			if name == "v" {
				value = blobOf(fields[name][0].([]float32))
			}
			pairs = append(pairs, name, value)
		}
		encoded = hashOf(d.seq, pairs...)
	}
	encoded.Head.Expiry = d.expiry
	encoded.FieldExpiry = d.fieldExpiry
	return encoded
}

func (m *model) hasExpired(d *modelDocument) bool { return d.expiry != 0 && d.expiry <= m.now }

// checkRows checks the counts, the expired fields, and a comparison that omits some keys.
func (m *model) checkRows() {
	m.live = nil
	var failures int64
	var expiredFields, omitted []string
	m.index.BeginComparison()
	for _, key := range slices.Sorted(maps.Keys(m.documents)) {
		d := m.documents[key]
		switch {
		case m.hasExpired(d):
			continue
		case d.failed:
			failures++
		default:
			m.live = append(m.live, d)
		}
		if d.fieldExpiry != 0 && d.fieldExpiry <= m.now {
			expiredFields = append(expiredFields, key)
		}
		if m.index.Failed(key) != d.failed {
			m.t.Fatalf("Failed(%s) is not %v", key, d.failed)
		}
		offset := uint64(m.IntN(2))
		if m.index.Confirm(key, headOf(kv.TypeHash, d.seq+offset)) != (offset == 0) {
			m.t.Fatalf("%s has the wrong version", key)
		}
		if offset > 0 {
			omitted = append(omitted, key)
		}
	}
	isExpired := func(key string) bool { return m.documents[key] != nil && m.hasExpired(m.documents[key]) }
	m.expectKeys("unconfirmed", slices.DeleteFunc(m.index.Unconfirmed(), isExpired), omitted)
	var got []string
	for _, row := range m.index.ExpiredFields(m.now) {
		got = append(got, row.Key)
	}
	m.expectKeys("expired fields", got, expiredFields)
	info := parseReply(m.t, m.index.AppendInfo(nil, "x", false, m.now))
	if info.Field("num_docs").N != int64(len(m.live)) || info.Field("hash_indexing_failures").N != failures {
		m.t.Fatalf("want %d documents and %d failures, got %s", len(m.live), failures, formatReply(info))
	}
}

func (m *model) expectKeys(what string, got, want []string) {
	if slices.Sort(got); !slices.Equal(got, want) {
		m.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// checkEmptying checks that the last row takes all terms and lists with it.
func (m *model) checkEmptying() {
	x := m.index
	x.RemoveExpired(m.now, math.MaxInt)
	maps.DeleteFunc(m.documents, func(_ string, d *modelDocument) bool { return m.hasExpired(d) })
	m.expectKeys("rows", slices.Collect(x.Keys()), slices.Sorted(maps.Keys(m.documents)))
	for key := range m.documents {
		x.Remove(key)
	}
	tag, title := x.columns[0].(*tagColumn), x.columns[3].(*textColumn)
	left := []int{
		x.keys.texts.bytes, x.causes.bytes, len(x.expiry.queue), len(x.fieldExpiry.queue), x.Stats().Terms,
		tag.dictionary.terms.count, tag.dictionary.setBytes, tag.sources.packed.bytes,
		title.words, title.tokens.bytes, title.dictionary.stems.roots.count, title.sources.packed.bytes,
		x.columns[1].(*numericColumn).further.bytes, x.columns[5].(*vectorColumn).vectorBytes,
		len(m.shelf.slots),
	}
	if slices.Min(left) != 0 || slices.Max(left) != 0 {
		m.t.Fatalf("an empty index keeps %v", left)
	}
}

type modelHit struct {
	*modelDocument
	score, distance float64
}

func (m *model) checkQuery() {
	m.params = nil
	filter := m.generateQuery(3)
	text := filter.text
	hits := m.findHits(filter)
	compare := func(a, b modelHit) int { return compareScores(b.score, a.score) }
	if m.IntN(4) == 0 {
		count, target := m.IntN(12), m.generateVector()
		text = fmt.Sprintf("(%s)=>[KNN %d @v %s AS d]", text, count, m.addParam(blobOf(target)))
		hits = keepNearest(hits, count, target)
		compare = compareDistances
	}
	offset, limit := pick(m, []int{0, 0, 1, 7}), pick(m, []int{0, 3, 10, 10000})
	args := append([]string{text}, split(fmt.Sprintf("DIALECT 2 WITHSCORES LIMIT %d %d", offset, limit))...)
	if name := pick(m, sortFields); name != "" {
		direction := pick(m, []string{"ASC", "DESC"})
		args = append(args, "SORTBY", name, direction)
		compare = m.compareByField(name, direction == "DESC")
		if direction == "DESC" {
			compare = reverseTies(compare)
		}
	}
	args = append(append(args, "PARAMS", fmt.Sprint(len(m.params))), m.params...)
	sortHits(hits, compare)

	got, err := search(m.index, m.now, args...)
	if err != nil {
		m.t.Fatalf("%q: %v", args, err)
	}
	page := hits[min(offset, len(hits)):min(offset+limit, len(hits))]
	if got.Total != len(hits) || len(got.Hits) != len(page) {
		m.t.Fatalf("%q: got %d hits of %d, want %d of %d", args, len(got.Hits), got.Total, len(page), len(hits))
	}
	for i, h := range got.Hits {
		m.checkHit(args, h, page[i], hits)
	}
}

// checkHit accepts another hit than the expected one only if rounding may have decided between their scores.
func (m *model) checkHit(args []string, got Hit, want modelHit, all []modelHit) {
	byScore := !slices.Contains(args, "SORTBY") && len(got.distances) == 0
	if got.Key != want.key && byScore && want.score != 0 {
		i := slices.IndexFunc(all, func(h modelHit) bool { return h.key == got.Key })
		if i >= 0 && compareScores(all[i].score, want.score) == 0 {
			want = all[i]
		}
	}
	rightDistance := len(got.distances) == 0 || got.distances[0] == want.distance
	if got.Key != want.key || got.Version.Seq != want.seq || compareScores(got.Score, want.score) != 0 || !rightDistance {
		m.t.Fatalf("%q: got %+v, want %+v with score %v and distance %v", args, got, *want.modelDocument, want.score,
			want.distance)
	}
}

func compareScores(a, b float64) int {
	if math.Abs(a-b) < 1e-9 {
		return 0
	}
	return cmp.Compare(a, b)
}

func compareDistances(a, b modelHit) int { return cmp.Compare(a.distance, b.distance) }

func sortHits(hits []modelHit, compare func(a, b modelHit) int) {
	slices.SortFunc(hits, func(a, b modelHit) int { return cmp.Or(compare(a, b), compareTies(a, b)) })
}

func compareTies(a, b modelHit) int {
	return cmp.Or(cmp.Compare(a.seq, b.seq), cmp.Compare(a.key, b.key))
}

func reverseTies(compare func(a, b modelHit) int) func(a, b modelHit) int {
	return func(a, b modelHit) int { return cmp.Or(compare(a, b), compareTies(b, a)) }
}

func keepNearest(hits []modelHit, count int, target []float32) []modelHit {
	hits = slices.DeleteFunc(hits, func(h modelHit) bool { return len(h.vectors) == 0 })
	for i := range hits {
		hits[i].distance = hits[i].distanceTo(target)
	}
	sortHits(hits, compareDistances)
	return hits[:min(count, len(hits))]
}

func (d *modelDocument) distanceTo(target []float32) float64 {
	least := math.Inf(1)
	for _, v := range d.vectors {
		var sum float64
		for i := range v {
			sum += float64((v[i] - target[i]) * (v[i] - target[i]))
		}
		least = min(least, sum)
	}
	return least
}

func (m *model) compareByField(name string, descending bool) func(a, b modelHit) int {
	return func(a, b modelHit) int {
		switch name {
		case "n":
			return compareFirst(a.numbers, b.numbers, descending, cmp.Compare)
		case "tag":
			return compareFirst(a.tags, b.tags, descending, cmp.Compare)
		case "body":
			return compareFirst(a.texts[1], b.texts[1], descending, cmp.Compare)
		}
		return compareFirst(a.texts[0], b.texts[0], descending, func(a, b string) int {
			if m.json {
				return cmp.Compare(a, b)
			}
			return cmp.Compare(strings.ToLower(a), strings.ToLower(b))
		})
	}
}

func compareFirst[T any](a, b []T, descending bool, compare func(a, b T) int) int {
	if len(a) == 0 || len(b) == 0 {
		return cmp.Compare(min(len(b), 1), min(len(a), 1))
	}
	if descending {
		return compare(b[0], a[0])
	}
	return compare(a[0], b[0])
}
