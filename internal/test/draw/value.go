package draw

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
)

// Shape returns the commands that create a value of one type and form at an absent key. A large value has pages in a
// store with the default settings, and a small one is flat.
type Shape func(random *rand.Rand, key string, isLarge bool) (commands [][]any)

// RedisShapes are the shapes that Redis 7.0 has too.
var RedisShapes = []Shape{
	createEmptyString, createString, createSparseString, createList, createSet, createSortedSet, createHash,
	createStream, createEmptiedStream,
}

// AllShapes are the shapes that a store can hold.
var AllShapes = listShapes()

func listShapes() (shapes []Shape) {
	for _, row := range Types {
		for _, form := range row.Forms {
			shapes = append(shapes, form.Create)
		}
	}
	return shapes
}

// Traits is a set of properties of a Form.
type Traits uint8

// The traits. A form has at least one of the two layouts, Flat and Paged.
const (
	Flat              Traits = 1 << iota // without isLarge, the value is one record of the row's type
	Paged                                // with isLarge, the value is a tree of pages of the row's type
	Oversized                            // the value exceeds 1 MiB
	InexactInCommands                    // the commands that every Redis has cannot rebuild all of its state
)

// Form is a named Shape.
type Form struct {
	Name   string
	Create Shape
	Traits Traits
}

// Do runs a command, and returns its RESP3 reply as go-redis does.
type Do func(words ...any) any

// TypeRow generates and reads the values of a stored type.
type TypeRow struct {
	Forms []Form
	// Read returns what clients can see of a value with read commands, without what differs between equal stores.
	Read func(do Do, key string) any
	// Probe, if set, returns what only write commands show. It does not change the result of Read.
	Probe func(do Do, key string) any
	// Items splits a value into the items that a salvage may lose, but must not change, reorder or add.
	Items func(do Do, key string) []string
	// HasNoExpiry is set if an expiry of the key changes the stored type.
	HasNoExpiry bool
}

// Types has a row for each stored type. TestConformance in services/dsctl sends all forms through all tools, and
// fails for a type without a row.
var Types = [kv.Types]TypeRow{
	kv.TypeString: {Read: readWith("GET"), Items: listSetBytes, Forms: []Form{
		{"empty", createEmptyString, Flat}, {"edited", createString, Flat}, {"sparse", createSparseString, Flat},
		{"long", createUneditedString, Flat},
	}},
	kv.TypePagedString: {Read: readWith("GET"), Items: listSetBytes, Forms: []Form{
		{"edited", createString, Paged}, {"sparse", createLongSparseString, Flat}, {"gap", createStringWithGap, Paged},
	}},
	kv.TypeList: {Read: readWith("LRANGE", 0, -1), Items: listWith("LRANGE", 0, -1), Forms: []Form{
		{"plain", createList, Flat | Paged}, {"edited", createEditedList, Flat | Paged},
	}},
	kv.TypeSet: {Read: readWith("SORT_RO", "ALPHA"), Items: listWith("SORT_RO", "ALPHA"), Forms: []Form{
		{"plain", createSet, Flat | Paged}, {"integers", createIntegerSet, Flat},
	}},
	kv.TypeSortedSet: {Read: readSortedSet, Items: listWith("ZRANGE", 0, -1, "WITHSCORES"), Forms: []Form{
		{"plain", createSortedSet, Flat}, {"scores", createExtremeScores, Flat | Paged},
	}},
	kv.TypeHash: {Read: readHash, Items: listFields, Forms: []Form{
		{"plain", createHash, Flat | Paged}, {"persisted", createPersistedHash, Flat},
	}},
	kv.TypeExpiringHash: {Read: readHash, Items: listFields, Forms: []Form{
		{"some-fields", createExpiringHash, Flat | Paged}, {"fields-and-key", createEndingHashWithExpiry, Flat},
	}},
	kv.TypeEndingHash: {Read: readHash, Items: listFields, HasNoExpiry: true, Forms: []Form{
		{"all-fields", createEndingHash, Flat | Paged},
	}},
	kv.TypeStream: {Read: readStream, Probe: repeatMessages, Items: listWith("XRANGE", "-", "+"), Forms: []Form{
		{"empty", createEmptyStream, Flat}, {"emptied", createEmptiedStream, Flat}, {"plain", createStream, Flat},
		{"consumed", createConsumedStream, Flat}, {"producers", createProducerStream, Flat | Paged},
		{"deleted-pending", createStreamWithDeletedPending, Flat | Paged | InexactInCommands},
		{"released", createStreamWithReleased, Flat | InexactInCommands},
	}},
	kv.TypeJSON: {Read: readWith("JSON.GET"), Items: listDocumentStrings, Forms: []Form{
		{"array", createDocument, Flat | Paged}, {"nested", createNestedDocument, Flat | Paged},
		{"long", createUneditedDocument, Flat},
	}},
	kv.TypeBloom: {Read: readFilter, Items: listDeniedItems, Forms: []Form{
		{"empty", createEmptyFilter, Flat}, {"full", createFullFilter, Flat}, {"grown", createGrownFilter, Flat | Paged},
		{"sparse", createSparseFilter, Flat | Paged | Oversized},
	}},
}

const (
	pagedBytes  = 40 << 10 // more than a flat value or one record's log holds
	memberBytes = 100
	farExpiry   = 4_000_000_000 // Unix seconds
	filterItems = 2000          // a filter's items are numbers below this
)

// Value returns the commands that replace a key with a value of one of the shapes. Half of the values are large, and
// a third expire in the far future.
func Value(random *rand.Rand, key string, shapes []Shape) (commands [][]any) {
	create := shapes[random.IntN(len(shapes))]
	commands = append([][]any{{"DEL", key}}, create(random, key, random.IntN(2) == 0)...)
	if random.IntN(3) == 0 {
		commands = append(commands, []any{"EXPIREAT", key, farExpiry + random.Int64N(1000)})
	}
	return commands
}

// Expiry returns a time in the far future, in Unix milliseconds.
func Expiry(random *rand.Rand) int64 { return 1000*farExpiry + random.Int64N(1_000_000) }

// drawMembers returns at least one text. In a quarter of the calls, the last is an additional empty one.
func drawMembers(random *rand.Rand, isLarge bool) []string {
	count, width := 1+random.IntN(5), 1
	if isLarge {
		count, width = pagedBytes/memberBytes+random.IntN(100), memberBytes
	}
	members := make([]string, count)
	for i := range members {
		members[i] = fmt.Sprintf("%0*d", width, random.Uint32())
	}
	if random.IntN(4) == 0 {
		members = append(members, "")
	}
	return members
}

func appendMembers(words []any, members []string) []any {
	for _, member := range members {
		words = append(words, member)
	}
	return words
}

// appendPairs appends each member behind its index.
func appendPairs(words []any, members []string) []any {
	for i, member := range members {
		words = append(words, i, member)
	}
	return words
}

// readWith returns a TypeRow.Read that runs one command.
func readWith(name string, args ...any) func(Do, string) any {
	return func(do Do, key string) any { return do(append([]any{name, key}, args...)...) }
}

// listWith returns a TypeRow.Items that runs one command, whose reply is an array.
func listWith(name string, args ...any) func(Do, string) []string {
	return func(do Do, key string) (items []string) {
		for _, item := range readWith(name, args...)(do, key).([]any) {
			items = append(items, fmt.Sprint(item))
		}
		return items
	}
}

func createEmptyString(_ *rand.Rand, key string, _ bool) [][]any { return [][]any{{"SET", key, ""}} }

// createString ends with a partial write, because SET alone leaves a string of any length flat.
func createString(random *rand.Rand, key string, isLarge bool) [][]any {
	text := strings.Join(drawMembers(random, isLarge), "\x00\xff\r\n")
	return [][]any{{"SET", key, text}, {"APPEND", key, "."}}
}

// createSparseString sets or clears a few bits, so the string may consist of zeros only.
func createSparseString(random *rand.Rand, key string, isLarge bool) (commands [][]any) {
	bits := 100
	if isLarge {
		bits = 8 * pagedBytes
	}
	for range 1 + random.IntN(3) {
		commands = append(commands, []any{"SETBIT", key, bits + random.IntN(4*bits), random.IntN(2)})
	}
	return commands
}

// createLongSparseString has so few pieces that they fit into its record.
func createLongSparseString(random *rand.Rand, key string, _ bool) [][]any {
	return createSparseString(random, key, true)
}

func createUneditedString(random *rand.Rand, key string, _ bool) [][]any {
	return [][]any{{"SET", key, strings.Join(drawMembers(random, true), "\xff")}}
}

func createStringWithGap(random *rand.Rand, key string, isLarge bool) [][]any {
	end := []any{"SETRANGE", key, 2*pagedBytes + random.IntN(pagedBytes), "end"}
	return append(createString(random, key, isLarge), end, []any{"SETBIT", key, 7, 1})
}

// listSetBytes omits the zeros, with which a salvage fills the gaps.
func listSetBytes(do Do, key string) (items []string) {
	for offset, b := range []byte(do("GET", key).(string)) {
		if b != 0 {
			items = append(items, fmt.Sprint(offset, b))
		}
	}
	return items
}

func createList(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendMembers([]any{"RPUSH", key}, drawMembers(random, isLarge))}
}

// createEditedList leaves changes in the log of a paged list. It also has an element twice.
func createEditedList(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createList(random, key, isLarge),
		[]any{"LPUSH", key, "twice", "twice", -1}, []any{"RPOP", key}, []any{"LSET", key, -1, "\x00\xff"})
}

func createSet(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendMembers([]any{"SADD", key}, drawMembers(random, isLarge))}
}

func createIntegerSet(random *rand.Rand, key string, _ bool) [][]any {
	return [][]any{{"SADD", key, 0, -1, random.Int32(), -random.Int64()}}
}

func createSortedSet(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendPairs([]any{"ZADD", key}, drawMembers(random, isLarge))}
}

func createExtremeScores(random *rand.Rand, key string, isLarge bool) [][]any {
	add := []any{"ZADD", key, "-inf", "lowest", "inf", "highest", "5e-324", "tiny", "1e308", "huge"}
	add = append(add, random.NormFloat64(), "fraction", 0, "tie")
	return append(createSortedSet(random, key, isLarge), add)
}

// readSortedSet reads the tree of scores and the tree of members.
func readSortedSet(do Do, key string) any {
	members := do("ZRANGE", key, 0, -1).([]any)
	return []any{do("ZRANGE", key, 0, -1, "WITHSCORES"), do(append([]any{"ZMSCORE", key}, members...)...)}
}

func createHash(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendPairs([]any{"HSET", key}, drawMembers(random, isLarge))}
}

// createEndingHash gives each field one of three expiries.
func createEndingHash(random *rand.Rand, key string, isLarge bool) [][]any {
	members := drawMembers(random, isLarge)
	commands := [][]any{appendPairs([]any{"HSET", key}, members)}
	for fields := range slices.Chunk(countTo(len(members)), len(members)/3+1) {
		commands = append(commands, append([]any{"HPEXPIREAT", key, Expiry(random), "FIELDS", len(fields)}, fields...))
	}
	return commands
}

// countTo returns the numbers below n.
func countTo(n int) (numbers []any) {
	for i := range n {
		numbers = append(numbers, i)
	}
	return numbers
}

func createEndingHashWithExpiry(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createEndingHash(random, key, isLarge), []any{"PEXPIREAT", key, Expiry(random)})
}

func createExpiringHash(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createEndingHash(random, key, isLarge), []any{"HSET", key, "lasting", "value"})
}

// createPersistedHash removes the only expiry again.
func createPersistedHash(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createHash(random, key, isLarge),
		[]any{"HPEXPIREAT", key, Expiry(random), "FIELDS", 1, 0}, []any{"HPERSIST", key, "FIELDS", 1, 0})
}

func readHash(do Do, key string) any { return listFields(do, key) }

// listFields returns each field with its value and its expiry.
func listFields(do Do, key string) (items []string) {
	values, fields := do("HGETALL", key).(map[any]any), do("HKEYS", key).([]any)
	expiries := do(append([]any{"HPEXPIRETIME", key, "FIELDS", len(fields)}, fields...)...).([]any)
	for i, field := range fields {
		items = append(items, fmt.Sprintf("%q %q %d", field, values[field], expiries[i]))
	}
	slices.Sort(items)
	return items
}

func createStream(random *rand.Rand, key string, isLarge bool) (commands [][]any) {
	const fieldsPerEntry = 50
	for members := range slices.Chunk(drawMembers(random, isLarge), fieldsPerEntry) {
		commands = append(commands, appendPairs([]any{"XADD", key, "1-*"}, members))
	}
	return append(commands, []any{"XGROUP", "CREATE", key, "group", 0})
}

func createEmptiedStream(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createStream(random, key, isLarge), []any{"XTRIM", key, "MAXLEN", 0})
}

func createEmptyStream(_ *rand.Rand, key string, _ bool) [][]any {
	return [][]any{{"XGROUP", "CREATE", key, "group", 0, "MKSTREAM"}}
}

// farID returns an entry ID in the far future. A producer's pair has the time of its ID, so it does not expire.
func farID(sequence int) string { return fmt.Sprint(1000*int64(farExpiry), "-", sequence) }

// addEntries adds at least four entries, from farID(1) on.
func addEntries(random *rand.Rand, key string, isLarge bool) (commands [][]any) {
	const fieldsPerEntry = 20
	entries := slices.Collect(slices.Chunk(drawMembers(random, isLarge), fieldsPerEntry))
	for i, members := range append(entries, []string{"a"}, []string{"b"}, []string{"c", "d"}) {
		commands = append(commands, appendPairs([]any{"XADD", key, farID(i + 1)}, members))
	}
	return commands
}

// createConsumedStream has an idle group, an idle consumer, and pending entries. It delivers these with XCLAIM,
// which is how Redis replicates XREADGROUP.
func createConsumedStream(random *rand.Rand, key string, isLarge bool) [][]any {
	commands := append(addEntries(random, key, isLarge),
		[]any{"XGROUP", "CREATE", key, "idle", 0}, []any{"XGROUP", "CREATE", key, "busy", farID(3), "ENTRIESREAD", 3},
		[]any{"XGROUP", "CREATECONSUMER", key, "busy", "idle"})
	for i, consumer := range []string{"ada", "bob", "ada"} {
		commands = append(commands, []any{
			"XCLAIM", key, "busy", consumer, 0, farID(i + 1),
			"TIME", 1 + random.Int64N(1e12), "RETRYCOUNT", 1 + random.IntN(9), "FORCE", "JUSTID",
		})
	}
	return append(commands, []any{"XDEL", key, farID(4)})
}

func createStreamWithDeletedPending(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createConsumedStream(random, key, isLarge), []any{"XDEL", key, farID(2)})
}

func createStreamWithReleased(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(createConsumedStream(random, key, isLarge), []any{"XNACK", key, "busy", "FAIL", "IDS", 1, farID(2)})
}

// createProducerStream has a retention, and the pairs of two idempotent producers.
func createProducerStream(random *rand.Rand, key string, isLarge bool) [][]any {
	return append(addEntries(random, key, isLarge),
		[]any{"XCFGSET", key, "IDMP-DURATION", 1000 + random.IntN(1000), "IDMP-MAXSIZE", 2 + random.IntN(50)},
		[]any{"XIDMPRECORD", key, "p", "first", farID(1)}, []any{"XIDMPRECORD", key, "p", "second", farID(2)},
		[]any{"XIDMPRECORD", key, "q", "first", farID(3)})
}

// localStreamFields are estimates, the times of consumers, which commands and DUMP do not carry, and the counter
// that repeatMessages raises.
var localStreamFields = regexp.MustCompile(`(radix-tree-\w+|seen-time|active-time|iids-duplicates):-?\d+`)

func readStream(do Do, key string) any {
	return localStreamFields.ReplaceAllString(fmt.Sprint(do("XINFO", "STREAM", key, "FULL", "COUNT", 0)), "")
}

// repeatMessages returns the IDs that the producers of createProducerStream get for repeated messages.
func repeatMessages(do Do, key string) any {
	if do("XINFO", "STREAM", key).(map[any]any)["idmp-duration"] == nil {
		return nil
	}
	var ids []any
	for _, pair := range [][2]string{{"p", "first"}, {"p", "second"}, {"q", "first"}} {
		ids = append(ids, do("XADD", key, "IDMP", pair[0], pair[1], "*", "field", "repeated"))
	}
	return ids
}

func createDocument(random *rand.Rand, key string, isLarge bool) [][]any {
	text := `["` + strings.Join(drawMembers(random, isLarge), `","`) + `"]`
	return [][]any{{"JSON.SET", key, "$", text}, {"JSON.ARRPOP", key, "$"}}
}

func createUneditedDocument(random *rand.Rand, key string, _ bool) [][]any {
	return createDocument(random, key, true)[:1]
}

// createNestedDocument has members out of order, escapes, and numbers whose text an encoder could change.
func createNestedDocument(random *rand.Rand, key string, isLarge bool) [][]any {
	const start = `{"z":0,"é":"a\"\n\\","f":2.0,"max":18446744073709551615,"a":{"empty":[{},null,true],"texts":["`
	text := start + strings.Join(drawMembers(random, isLarge), `","`) + `"]}}`
	return [][]any{{"JSON.SET", key, "$", text}, {"JSON.SET", key, "$.z", random.NormFloat64()}}
}

var quotedNumber = regexp.MustCompile(`"\d+"`)

// listDocumentStrings also reads a salvaged document, which is a list of the intact parts of its text.
func listDocumentStrings(do Do, key string) []string {
	read := readWith("JSON.GET")
	if do("TYPE", key) == "list" {
		read = readWith("LRANGE", 0, -1)
	}
	return quotedNumber.FindAllString(fmt.Sprint(read(do, key)), -1)
}

func createEmptyFilter(random *rand.Rand, key string, _ bool) [][]any {
	return [][]any{{"BF.RESERVE", key, 0.001, 1 + random.IntN(100)}}
}

func createFullFilter(random *rand.Rand, key string, _ bool) [][]any {
	capacity := 1 + random.IntN(5)
	insert := []any{"BF.INSERT", key, "CAPACITY", capacity, "ERROR", 1e-9, "NONSCALING", "ITEMS"}
	return [][]any{append(insert, countTo(capacity)...)}
}

// createGrownFilter has several layers.
func createGrownFilter(random *rand.Rand, key string, isLarge bool) [][]any {
	capacity, expansion, items := 2, 2+random.IntN(2), 10+random.IntN(10)
	if isLarge {
		capacity, expansion, items = filterItems/4, 20+random.IntN(5), filterItems/2
	}
	reserve := []any{"BF.RESERVE", key, 1e-9, capacity, "EXPANSION", expansion}
	return [][]any{reserve, append([]any{"BF.MADD", key}, countTo(items)...)}
}

// createSparseFilter has few items in more than 1 MiB, so tools move it in several chunks.
func createSparseFilter(random *rand.Rand, key string, isLarge bool) [][]any {
	items := 2
	if isLarge {
		items = 200
	}
	reserve := []any{"BF.RESERVE", key, 0.001, 600_000 + random.IntN(1000)}
	return [][]any{reserve, append([]any{"BF.MADD", key}, countTo(items)...)}
}

func readFilter(do Do, key string) any {
	var sum uint32
	for cursor := any(0); cursor != int64(0); {
		chunk := do("BF.SCANDUMP", key, cursor).([]any)
		data, _ := chunk[1].(string)
		cursor, sum = chunk[0], crc32.Update(sum, crc32.IEEETable, []byte(data))
	}
	return []any{do("BF.INFO", key), sum, do(append([]any{"BF.MEXISTS", key}, countTo(30)...)...)}
}

// listDeniedItems returns the items that a filter lacks. A salvage may add items, but must remove none.
func listDeniedItems(do Do, key string) (items []string) {
	for item, exists := range do(append([]any{"BF.MEXISTS", key}, countTo(filterItems)...)...).([]any) {
		if !exists.(bool) {
			items = append(items, fmt.Sprint(item))
		}
	}
	return items
}
