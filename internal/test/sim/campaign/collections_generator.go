package campaign

import (
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// In a command template, each word that begins with $ is drawn at random:
//
//	$k  a key                  $K  another key than the previous one
//	$e  a new element          $r  a recent element
//	$m  a member from a pool   $s  a score
//	$i  an index from 0        $j  an index from either end
//	$n  a small count          $t  a time in milliseconds
//	$w  left or right          $c  a counter
//	$S  a string key           $v  a value for it
//	$q  one of two queues      $Q  the other queue
//	$d  a database
//
// The words after * are repeated, usually a few times and sometimes dozens of times. The keys c0 to c2
// have any type, c3 to cf are counters, and cg to cl are strings.

// collectionTemplates lists the commands of each type. The first one adds members, and the second reads all.
var collectionTemplates = map[string][]string{
	"list": {
		"rpush $k * $e", "lrange $k 0 -1", "lpush $k * $e", "lpop $k", "rpop $k", "lpop $k $n", "rpop $k $n", "lrange $k $j $j",
		"ltrim $k $i -2", "ltrim $k $j $j", "lmove $k $k $w $w", "lmove $k $K $w $w", "llen $k", "lindex $k $i", "lset $k $i $e",
		"lrem $k 0 $r",
	},
	"hash": {
		"hset $k * $m $e", "hgetall $k", "hset $k $m $e", "hsetnx $k $m $e", "hget $k $m", "hget $k $m", "hdel $k $m", "hdel $k * $m",
		"hlen $k",
	},
	"set": {
		"sadd $k * $m", "smembers $k", "srem $k * $m", "sismember $k $m", "scard $k", "sunionstore $k $k $K", "sunionstore $k $K $K",
		"sdiffstore $k $k $K",
	},
	"zset": {
		"zadd $k * $s $m", "zrange $k 0 -1 withscores", "zadd $k $s $m", "zpopmin $k $n", "zpopmin $k 1", "zrem $k * $m", "zscore $k $m",
		"zcard $k", "zrange $k $j $j withscores", "zremrangebyrank $k $i $i",
	},
}

// genericTemplates are the commands that accept a key of any type.
var genericTemplates = []string{
	"rename $k $K", "rename $k $K", "rename $k $K", "copy $k $K replace", "copy $k $K replace", "move $k $d", "del $k", "del $k",
	"set $k $e", "pexpire $k $t", "pexpire $k $t", "persist $k", "type $k", "flushdb",
}

// memberPool is the number of distinct members of hashes, sets and sorted sets.
const memberPool = 60

// collectionGenerator generates the statements of the collection workload.
type collectionGenerator struct {
	rng         *rand.Rand
	kind        string // the type of most commands
	onlyStrings bool   // statements use only the string keys
	edits       bool   // see Params.Edits
	fullSizes   bool   // see Params.FullSizes
	longStrings bool   // see step.Config.LongStrings
	lastKey     int

	elements, values, expiries int // generated so far
}

func (g *collectionGenerator) drawKind() string {
	if g.edits {
		return pick(g.rng, oracle.DocumentType, oracle.DocumentType, oracle.DocumentType, "string", "string", "string", "list")
	}
	return pick(g.rng, "list", "list", "list", "hash", "hash", "set", "zset", "stream", "stream")
}

// drawStatement generates any command that does not wait.
func (g *collectionGenerator) drawStatement() oracle.Statement {
	switch n := g.rng.IntN(100); {
	case g.onlyStrings && n < 2:
		return g.expand("flushdb")
	case g.onlyStrings, n >= 95:
		return g.drawStringCommand()
	case n < 2:
		return g.expand(pick(g.rng, collectionTemplates[g.drawKind()]...))
	case n < 17:
		return g.expand(pick(g.rng, genericTemplates...))
	case n < 42:
		return g.expand(collectionTemplates[g.kind][0])
	}
	return g.expand(pick(g.rng, collectionTemplates[g.kind]...))
}

// drawFill generates a command that adds enough members to a key to make it paged.
func (g *collectionGenerator) drawFill(key int) oracle.Statement {
	s := g.expandTimes(collectionTemplates[g.kind][0], 12+g.rng.IntN(20))
	s.DB, s.Argv[1] = 0, oracle.CollectionKey(key)
	return s
}

func (g *collectionGenerator) expand(template string) oracle.Statement {
	return g.expandTimes(template, 1+g.rng.IntN(pick(g.rng, 3, 3, 10, 30)))
}

func (g *collectionGenerator) expandTimes(template string, times int) oracle.Statement {
	head, repeated, _ := strings.Cut(template, " * ")
	s := oracle.Statement{DB: g.drawDB()}
	for word := range strings.FieldsSeq(head + strings.Repeat(" "+repeated, times)) {
		s.Argv = append(s.Argv, g.drawWord(word))
	}
	return s
}

// expandAll generates statements in the first database, from templates that semicolons separate.
func (g *collectionGenerator) expandAll(templates string) (list []oracle.Statement) {
	for template := range strings.SplitSeq(templates, ";") {
		list = append(list, statement(g.expand(template).Argv...))
	}
	return list
}

func (g *collectionGenerator) drawDB() int { return g.rng.IntN(12) / 11 }

func (g *collectionGenerator) drawWord(word string) string {
	switch word {
	case "$k":
		g.lastKey = pick(g.rng, 0, 0, 0, 1, 1, 2)
		return oracle.CollectionKey(g.lastKey)
	case "$K":
		g.lastKey = (g.lastKey + 1 + g.rng.IntN(oracle.CollectionKeys-1)) % oracle.CollectionKeys
		return oracle.CollectionKey(g.lastKey)
	case "$q":
		g.lastKey = pick(g.rng, 1, 1, 2)
		return oracle.CollectionKey(g.lastKey)
	case "$Q":
		return oracle.CollectionKey(3 - g.lastKey)
	case "$d":
		return pick(g.rng, "0", "1", "1", "1")
	case "$S":
		return oracle.StringKey(g.rng.IntN(commonStrings))
	case "$v":
		return g.drawValue()
	case "$c":
		return oracle.Counter(g.rng.IntN(pick(g.rng, 2, oracle.Counters)))
	case "$e":
		g.elements++
		return g.elementName(g.elements)
	case "$r":
		return g.elementName(g.elements - g.rng.IntN(30))
	case "$m":
		n := g.rng.IntN(memberPool)
		return g.padName("m", n, n%3*2)
	case "$s":
		return strconv.Itoa(g.rng.IntN(40) - 5)
	case "$i":
		return strconv.Itoa(g.rng.IntN(pick(g.rng, 3, 25)))
	case "$j":
		return strconv.Itoa(g.rng.IntN(50) - 25)
	case "$n":
		return strconv.Itoa(1 + g.rng.IntN(pick(g.rng, 3, 20)))
	case "$t":
		return pick(g.rng, "30", "300", "3000")
	case "$w":
		return pick(g.rng, "left", "right")
	}
	return g.drawEditWord(word)
}

// elementName returns element n. A few elements are longer than a page.
func (g *collectionGenerator) elementName(n int) string {
	if n%41 == 0 {
		return g.padName("e", n, scaleIf(g.fullSizes, 110, textScale))
	}
	return g.padName("e", n, 0)
}

// padName returns the name of member or element n, with at least this much padding.
func (g *collectionGenerator) padName(prefix string, n, length int) string {
	name := prefix + strconv.Itoa(n) + padding[:length]
	if !g.fullSizes {
		return name
	}
	// The last letter keeps the oracle from taking a long element's end for oracle.LargePadding.
	return name + padding[:fullPadding[max(n, 0)%len(fullPadding)]] + "z"
}
