package draw

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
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
var AllShapes = slices.Concat(RedisShapes, []Shape{createExpiringHash, createDocument, createFilter})

const (
	pagedBytes  = 40 << 10 // more than a flat value or one record's log holds
	memberBytes = 100
	farExpiry   = 4_000_000_000 // Unix seconds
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

func createList(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendMembers([]any{"RPUSH", key}, drawMembers(random, isLarge))}
}

func createSet(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendMembers([]any{"SADD", key}, drawMembers(random, isLarge))}
}

func createSortedSet(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendPairs([]any{"ZADD", key}, drawMembers(random, isLarge))}
}

func createHash(random *rand.Rand, key string, isLarge bool) [][]any {
	return [][]any{appendPairs([]any{"HSET", key}, drawMembers(random, isLarge))}
}

// createExpiringHash gives the first two fields an expiry. Some small hashes have no others.
func createExpiringHash(random *rand.Rand, key string, isLarge bool) [][]any {
	at := farExpiry + random.Int64N(1000)
	return append(createHash(random, key, isLarge), []any{"HEXPIREAT", key, at, "FIELDS", 2, 0, 1})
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

func createDocument(random *rand.Rand, key string, isLarge bool) [][]any {
	text := `["` + strings.Join(drawMembers(random, isLarge), `","`) + `"]`
	return [][]any{{"JSON.SET", key, "$", text}, {"JSON.ARRPOP", key, "$"}}
}

// createFilter leaves a Bloom filter empty, or adds a few items.
func createFilter(random *rand.Rand, key string, isLarge bool) [][]any {
	capacity := 2
	if isLarge {
		capacity = pagedBytes // an item takes more than a byte
	}
	commands := [][]any{{"BF.RESERVE", key, 0.001, capacity}}
	if random.IntN(3) > 0 {
		commands = append(commands, appendMembers([]any{"BF.MADD", key}, drawMembers(random, false)))
	}
	return commands
}
