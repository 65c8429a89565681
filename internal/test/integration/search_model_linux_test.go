package integration

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// documentKind is what an index is on. Its methods return the commands that do the same to either kind.
type documentKind string

const (
	hashKind documentKind = "HASH"
	jsonKind documentKind = "JSON"
)

var documentKinds = []documentKind{hashKind, jsonKind}

// documentFields are the fields of a hash, or the members of a JSON object. A value is a string, an int or a []float32.
type documentFields map[string]any

// withPadding returns a copy of the fields that takes 48 kB, and so is paged.
func (d documentFields) withPadding() documentFields {
	padded := maps.Clone(d)
	for n := range 48 {
		padded[fmt.Sprint("padding", n)] = strings.Repeat("p", 1000)
	}
	return padded
}

// defineIndex returns an FT.CREATE. Each field is a name and its type, as in "n NUMERIC".
func (k documentKind) defineIndex(index, prefix string, fields ...string) []any {
	line := fmt.Sprintf("FT.CREATE %s ON %s PREFIX 1 %s SCHEMA", index, k, prefix)
	for _, field := range fields {
		if k == jsonKind {
			line += " $." + strings.Fields(field)[0] + " AS"
		}
		line += " " + field
	}
	return splitCommand(line)
}

// setFields returns the command that sets the fields. Only a hash keeps its other fields.
func (k documentKind) setFields(key string, d documentFields) []any {
	if k == jsonKind {
		return []any{"JSON.SET", key, "$", k.encodeValue(d)}
	}
	command := []any{"HSET", key}
	for name, value := range d {
		command = append(command, name, k.encodeValue(value))
	}
	return command
}

func (k documentKind) setField(key, name string, value any) []any {
	if k == jsonKind {
		return []any{"JSON.SET", key, "$." + name, k.encodeValue(value)}
	}
	return []any{"HSET", key, name, k.encodeValue(value)}
}

func (k documentKind) deleteField(key, name string) []any {
	if k == jsonKind {
		return []any{"JSON.DEL", key, "$." + name}
	}
	return []any{"HDEL", key, name}
}

func (k documentKind) incrementField(key, name string, amount int) []any {
	if k == jsonKind {
		return []any{"JSON.NUMINCRBY", key, "$." + name, amount}
	}
	return []any{"HINCRBY", key, name, amount}
}

func (k documentKind) encodeValue(value any) string {
	if k == jsonKind {
		text, _ := json.Marshal(value)
		return string(text)
	}
	if vector, isVector := value.([]float32); isVector {
		b, _ := binary.Append(nil, binary.LittleEndian, vector)
		return string(b)
	}
	return fmt.Sprint(value)
}

// modelKeys is the number of keys in a searchModel. A key's number is the remainder of its field n and of its
// vector, so no two documents are equal in an order.
const modelKeys = 30

var (
	modelTags  = []string{"red", "green", "blue"}
	modelWords = []string{"oak", "elm", "ash", "fir", "yew"}
	// The places are over 1,000 km apart.
	modelPlaces = []string{"13.4,52.5", "-3.7,40.4", "-74,40.7"}
	modelSchema = []string{
		"n NUMERIC", "tag TAG", "text TEXT", "place GEO", "v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
	}
)

// searchModel draws writes and queries for one index, and answers the queries by a scan of its documents.
type searchModel struct {
	kind      documentKind
	index     string
	rng       *rand.Rand
	documents map[string]documentFields
}

func (m *searchModel) pick(list []string) string { return list[m.rng.IntN(len(list))] }

func (m *searchModel) drawFields(keyNumber int) documentFields {
	return documentFields{
		"n":     m.rng.IntN(100)*modelKeys + keyNumber,
		"v":     []float32{float32(m.rng.IntN(10)*modelKeys + keyNumber), 0},
		"tag":   m.pick(modelTags),
		"text":  m.pick(modelWords) + " " + m.pick(modelWords),
		"place": m.pick(modelPlaces),
	}
}

// drawWrite changes one key of the model, and returns the commands that do the same to the store.
func (m *searchModel) drawWrite() [][]any {
	keyNumber := m.rng.IntN(modelKeys)
	key, drawn := fmt.Sprint(m.index, ":", keyNumber), m.drawFields(keyNumber)
	current, choice := m.documents[key], m.rng.IntN(10)
	switch {
	case current == nil || choice < 2:
		if m.rng.IntN(4) == 0 {
			drawn = drawn.withPadding()
		}
		m.documents[key] = drawn
		return [][]any{{"DEL", key}, m.kind.setFields(key, drawn)}
	case choice < 7:
		name := m.pick([]string{"n", "v", "tag", "text", "place"})
		current[name] = drawn[name]
		return [][]any{m.kind.setField(key, name, drawn[name])}
	case choice < 8:
		name := m.pick([]string{"tag", "text", "place"})
		delete(current, name)
		return [][]any{m.kind.deleteField(key, name)}
	case choice < 9:
		delete(m.documents, key)
		return [][]any{{"DEL", key}}
	default:
		delete(m.documents, key)
		return [][]any{{"SET", key, "no document"}}
	}
}

// modelFilter is a query, and the condition that it stands for.
type modelFilter struct {
	text    string
	matches func(documentFields) bool
}

// drawFilter returns a query with up to depth levels of operators.
func (m *searchModel) drawFilter(depth int) modelFilter {
	if depth == 0 || m.rng.IntN(2) == 0 {
		return m.drawTerm()
	}
	a, b := m.drawFilter(depth-1), m.drawFilter(depth-1)
	switch m.rng.IntN(3) {
	case 0:
		both := func(d documentFields) bool { return a.matches(d) && b.matches(d) }
		return modelFilter{"(" + a.text + ") (" + b.text + ")", both}
	case 1:
		either := func(d documentFields) bool { return a.matches(d) || b.matches(d) }
		return modelFilter{"(" + a.text + ") | (" + b.text + ")", either}
	default:
		return modelFilter{"-(" + a.text + ")", func(d documentFields) bool { return !a.matches(d) }}
	}
}

func (m *searchModel) drawTerm() modelFilter {
	switch m.rng.IntN(4) {
	case 0:
		tag := m.pick(modelTags)
		return modelFilter{"@tag:{" + tag + "}", func(d documentFields) bool { return d["tag"] == tag }}
	case 1:
		word := m.pick(modelWords)
		hasWord := func(d documentFields) bool { return slices.Contains(strings.Fields(fmt.Sprint(d["text"])), word) }
		return modelFilter{"@text:" + word, hasWord}
	case 2:
		place := m.pick(modelPlaces)
		text := "@place:[" + strings.Replace(place, ",", " ", 1) + " 50 km]"
		return modelFilter{text, func(d documentFields) bool { return d["place"] == place }}
	default:
		low := m.rng.IntN(50 * modelKeys)
		high := low + 50*modelKeys
		isInRange := func(d documentFields) bool { return low < d["n"].(int) && d["n"].(int) <= high }
		return modelFilter{fmt.Sprintf("@n:[(%d %d]", low, high), isInRange}
	}
}

// listMatches returns the keys that match a filter, in ascending order of rank.
func (m *searchModel) listMatches(filter modelFilter, rank func(documentFields) float64) (keys []string) {
	for key, d := range m.documents {
		if filter.matches(d) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(rank(m.documents[a]), rank(m.documents[b])) })
	return keys
}

// drawSearch returns an FT.SEARCH, and its result.
func (m *searchModel) drawSearch() (command []any, want searchResult) {
	filter := m.drawFilter(2)
	if m.rng.IntN(4) == 0 {
		return m.drawNearestSearch(filter)
	}
	keys := m.listMatches(filter, func(d documentFields) float64 { return float64(d["n"].(int)) })
	order := m.pick([]string{"ASC", "DESC"})
	if order == "DESC" {
		slices.Reverse(keys)
	}
	offset, count := m.rng.IntN(3), 1+m.rng.IntN(8)
	content := m.pick([]string{"NOCONTENT", "RETURN 3 n tag text", ""})
	want.total = len(keys)
	for _, key := range keys[min(offset, len(keys)):min(offset+count, len(keys))] {
		want.hits = append(want.hits, searchHit{key, m.listContent(m.documents[key], content)})
	}
	options := fmt.Sprintf("%s SORTBY n %s LIMIT %d %d DIALECT 2", content, order, offset, count)
	return searchCommand(m.index, filter.text, options), want
}

func (m *searchModel) drawNearestSearch(filter modelFilter) (command []any, want searchResult) {
	const neighbours = 3
	x := float32(m.rng.IntN(10*modelKeys)) + 0.25 // no two whole numbers are equally far from it
	keys := m.listMatches(filter, func(d documentFields) float64 { return math.Abs(float64(d["v"].([]float32)[0] - x)) })
	want.total = min(neighbours, len(keys))
	for _, key := range keys[:want.total] {
		want.hits = append(want.hits, searchHit{key: key})
	}
	query := fmt.Sprintf("(%s)=>[KNN %d @v $q AS distance]", filter.text, neighbours)
	command = searchCommand(m.index, query, "NOCONTENT SORTBY distance DIALECT 2 PARAMS 2 q")
	return append(command, hashKind.encodeValue([]float32{x, 0})), want
}

// listContent returns the fields of a hit, for the options that drawSearch draws.
func (m *searchModel) listContent(d documentFields, options string) map[string]string {
	content := map[string]string{}
	if options == "" && m.kind == jsonKind {
		content["$"] = m.kind.encodeValue(d)
		content["n"] = fmt.Sprint(d["n"]) // Redis adds the field of SORTBY
		return content
	}
	for name, value := range d {
		if options == "" || slices.Contains(strings.Fields(options), name) {
			content[name] = hashKind.encodeValue(value)
		}
	}
	return content
}

// sortMembers rewrites the JSON documents of a result with their members in the model's order.
func sortMembers(result searchResult) {
	for _, hit := range result.hits {
		var members documentFields
		if json.Unmarshal([]byte(hit.fields["$"]), &members) == nil {
			hit.fields["$"] = jsonKind.encodeValue(members)
		}
	}
}

// checkModel alternates random writes with random searches on another connection.
func checkModel(s *searchStore) {
	seed := cmp.Or(*taggedSeed, rand.Uint64())
	s.Logf("-seed %d", seed)
	for _, kind := range documentKinds {
		m := &searchModel{
			kind: kind, index: "model" + string(kind), rng: rand.New(rand.NewPCG(seed, 0)),
			documents: map[string]documentFields{},
		}
		for range modelKeys / 2 {
			s.write(m.drawWrite()...)
		}
		s.write(kind.defineIndex(m.index, m.index+":", modelSchema...))
		for step := range sized(150, 1500) {
			for range m.rng.IntN(3) {
				s.write(m.drawWrite()...)
			}
			command, want := m.drawSearch()
			got := parseSearchResult(s.ask(command...))
			sortMembers(got)
			if got.String() != want.String() {
				s.Fatalf("step %d: %q:\n got %.600q\nwant %.600q", step, command, got, want)
			}
		}
		s.dropIndexAndDocuments(m.index)
		for key := range m.documents {
			s.expectReply("0", "EXISTS", key)
		}
	}
}
