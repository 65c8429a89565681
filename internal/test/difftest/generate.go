package difftest

import (
	"math/rand"
	"strconv"
	"strings"
	"time"
)

// generator produces random commands to which the store and Redis must reply alike. To avoid timing
// effects, expiry times are distinct, and either past or far in the future.
type generator struct {
	rng  *rand.Rand
	now  int64 // Unix seconds
	used map[int64]bool
	// counted excludes SCAN, because INFO counters are compared. The two sides need different numbers of
	// SCAN calls, and Redis counts a hit for each key whose type it checks.
	counted bool
	client  int           // the current client
	multi   [clients]bool // between MULTI and EXEC
}

func newGenerator(rng *rand.Rand) *generator {
	return &generator{rng: rng, now: time.Now().Unix(), used: map[int64]bool{}}
}

func (g *generator) pick(words ...string) string { return words[g.rng.Intn(len(words))] }

func (g *generator) key() string {
	return g.pick("a", "b", "c", "aa", "ab", "abc", "key:1", "key:2", "", "x y", "\x00\xff\r\n", "[a]", "a*")
}

func (g *generator) keys() []string {
	var list []string
	for range 1 + g.rng.Intn(4) {
		list = append(list, g.key())
	}
	return list
}

func (g *generator) value() string {
	return g.pick("", "1", "-1", "007", "9223372036854775807", "-9223372036854775808", "12 ", "1.5", "hello",
		"\x00\r\n\x00", strings.Repeat("long", 50), strconv.Itoa(g.rng.Intn(1000)))
}

func (g *generator) number() string {
	return g.pick("1", "-1", "0", "10", "x", "", "+1", "01", "-0", " 1", "9223372036854775807", "-9223372036854775808",
		"9223372036854775808", "1e3", strconv.Itoa(g.rng.Intn(100000)-50000))
}

func (g *generator) copyOptions() []string {
	switch g.rng.Intn(5) {
	case 0:
		return []string{"REPLACE"}
	case 1:
		return []string{"DB", g.pick("0", "1", "16", "x")}
	case 2:
		return []string{g.pick("DB", "FOO", "replace")}
	}
	return nil
}

// offset returns an offset, usually within a short value.
func (g *generator) offset() string {
	if g.rng.Intn(6) == 0 {
		return g.pick("x", "", "1.0", "9223372036854775807", "-9223372036854775808", "536870912")
	}
	return strconv.Itoa(g.rng.Intn(40) - 20)
}

func (g *generator) float() string {
	if g.rng.Intn(3) == 0 {
		return g.pick("0.1", "0.2", "3.0e3", "-5", "1e400", "inf", "-inf", "nan", "x", "", " 1", "1 ", "1e-17", "0x1p3", "1.", ".5", "+1", "1_0", "1e18")
	}
	return strconv.FormatFloat(g.rng.Float64()*1000-500, 'f', g.rng.Intn(6), 64)
}

// seconds returns a unique duration of at least two minutes.
func (g *generator) seconds() int64 {
	for {
		n := 120 + 10*g.rng.Int63n(100_000)
		if !g.used[n] {
			g.used[n] = true
			return n
		}
	}
}

// expiry returns an expiry argument, usually a valid one.
func (g *generator) expiry(absolute, ms bool) string {
	if g.rng.Intn(5) == 0 {
		return g.pick("0", "-1", "x", "", "9223372036854775807", "9223372036854776", "-9223372036854775808", "1.5")
	}
	n := g.seconds()
	if absolute {
		n += g.now
	}
	if ms {
		n *= 1000
	}
	return strconv.FormatInt(n, 10)
}

func (g *generator) option(name string) []string {
	return []string{g.cased(name), g.expiry(strings.HasSuffix(name, "AT"), name[0] == 'P')}
}

func (g *generator) cased(word string) string {
	if g.rng.Intn(4) == 0 {
		return strings.ToLower(word)
	}
	return word
}

// next returns a command. One in twelve gets an extra, missing or foreign argument.
func (g *generator) next() command {
	if words := g.transaction(); words != nil {
		return command{words: words}
	}
	if g.rng.Intn(12) == 0 {
		return command{words: g.script()}
	}
	c := g.whole()
	c.words[0] = g.cased(c.words[0])
	if g.rng.Intn(12) != 0 || c.rule == anyCursor || g.multi[g.client] {
		return c
	}
	switch g.rng.Intn(3) {
	case 0:
		c.words = append(c.words, g.pick("NX", "XX", "GET", "KEEPTTL", "FOO", "1", ""))
	case 1:
		c.words = c.words[:1+g.rng.Intn(len(c.words))]
	case 2:
		c.words[g.rng.Intn(len(c.words))] = g.pick("FOO", "", "GET", "NX", "foo\r\nbar", "1")
	}
	// The mutation may have produced a command whose reply is unordered or depends on the time.
	switch strings.ToUpper(c.words[0]) {
	case "KEYS":
		c.rule = anyOrder
	case "SELECT", "FLUSHALL", "CONFIG", "COMMAND", "SHUTDOWN", "SLOWLOG", "WAIT":
		c.words[0] = "PING"
	case "SET", "SETEX", "PSETEX", "GETEX", "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT":
		// A misplaced number could be an expiry that elapses during the run.
		c.words = append(c.words, "FOO")
	}
	return c
}

// transaction occasionally returns a command that begins or ends a transaction.
func (g *generator) transaction() []string {
	switch {
	case g.multi[g.client] && g.rng.Intn(5) == 0:
		g.multi[g.client] = false
		return []string{g.pick("EXEC", "EXEC", "EXEC", "DISCARD")}
	case g.multi[g.client] && g.rng.Intn(12) == 0:
		return []string{g.pick("MULTI", "NOPE", "PING", "UNWATCH")}
	case !g.multi[g.client] && g.rng.Intn(25) == 0:
		g.multi[g.client] = true
		return []string{"MULTI"}
	case !g.multi[g.client] && g.rng.Intn(25) == 0:
		return append([]string{"WATCH"}, g.keys()...)
	case !g.multi[g.client] && g.rng.Intn(200) == 0:
		return []string{g.pick("EXEC", "DISCARD", "UNWATCH")}
	}
	return nil
}

func (g *generator) whole() command {
	if g.multi[g.client] {
		return command{words: g.plain()}
	}
	switch g.rng.Intn(4) {
	case 0:
		return command{words: g.set()}
	case 1:
		return g.expiring()
	case 2:
		return g.general()
	}
	return command{words: g.plain()}
}

func (g *generator) set() []string {
	words := []string{"SET", g.key(), g.value()}
	for range g.rng.Intn(3) {
		switch g.rng.Intn(8) {
		case 0:
			words = append(words, g.cased("NX"))
		case 1:
			words = append(words, g.cased("XX"))
		case 2:
			words = append(words, g.cased("GET"))
		case 3:
			words = append(words, g.cased("KEEPTTL"))
		default:
			words = append(words, g.option(g.pick("EX", "PX", "EXAT", "PXAT"))...)
		}
	}
	if words[len(words)-1] == "EXAT" {
		return words
	}
	return g.withoutPastExpiry(words)
}

// withoutPastExpiry removes past absolute expiry times from a SET. Redis counts such a key in DBSIZE until
// it is accessed.
func (g *generator) withoutPastExpiry(words []string) []string {
	for i, w := range words[3:] {
		if n, err := strconv.ParseInt(w, 10, 64); err == nil && n > 0 && n < g.now && i > 0 && strings.HasSuffix(strings.ToUpper(words[i+2]), "AT") {
			words[i+3] = "0"
		}
	}
	return words
}

func (g *generator) expiring() command {
	k := g.key()
	switch g.rng.Intn(10) {
	case 0:
		return command{words: []string{"TTL", k}, rule: nearly}
	case 1:
		return command{words: []string{"PTTL", k}, rule: nearlyMs}
	case 2:
		return command{words: []string{"EXPIRETIME", k}, rule: nearly}
	case 3:
		return command{words: []string{"PEXPIRETIME", k}, rule: nearlyMs}
	case 4:
		return command{words: []string{"PERSIST", k}}
	case 5:
		name := g.pick("SETEX", "PSETEX")
		return command{words: []string{name, k, g.expiry(false, name == "PSETEX"), g.value()}}
	case 6:
		words := []string{"GETEX", k}
		switch g.rng.Intn(4) {
		case 0:
		case 1:
			words = append(words, g.cased("PERSIST"))
		default:
			words = append(words, g.option(g.pick("EX", "PX", "EXAT", "PXAT"))...)
		}
		return command{words: words}
	}
	name := g.pick("EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT")
	words := []string{name, k, g.expiry(strings.HasSuffix(name, "AT"), name[0] == 'P')}
	for range g.rng.Intn(3) {
		words = append(words, g.cased(g.pick("NX", "XX", "GT", "LT")))
	}
	return command{words: words}
}

func (g *generator) plain() []string {
	k := g.key()
	switch g.rng.Intn(33) {
	case 0, 1:
		return []string{"GET", k}
	case 2:
		return []string{"SETNX", k, g.value()}
	case 3:
		return []string{"GETSET", k, g.value()}
	case 4:
		return []string{"GETDEL", k}
	case 5:
		return append([]string{"MGET"}, g.keys()...)
	case 6:
		words := []string{"MSET"}
		for _, k := range g.keys() {
			words = append(words, k, g.value())
		}
		return words
	case 7:
		return []string{"STRLEN", k}
	case 8:
		return []string{"APPEND", k, g.value()}
	case 9:
		return []string{g.pick("INCR", "DECR"), k}
	case 10, 11:
		return []string{g.pick("INCRBY", "DECRBY"), k, g.number()}
	case 12:
		return append([]string{g.pick("DEL", "UNLINK")}, g.keys()...)
	case 13:
		return append([]string{g.pick("EXISTS", "TOUCH")}, g.keys()...)
	case 14:
		return []string{g.pick("GETRANGE", "SUBSTR"), k, g.offset(), g.offset()}
	case 15:
		return []string{"SETRANGE", k, g.offset(), g.value()}
	case 16, 17:
		return []string{"INCRBYFLOAT", k, g.float()}
	case 18:
		return []string{"MSETNX", k, g.value(), g.key(), g.value()}
	case 19:
		return []string{g.pick("RENAME", "RENAMENX"), k, g.key()}
	case 20:
		return append([]string{"COPY", k, g.key()}, g.copyOptions()...)
	case 21:
		return []string{"MOVE", k, g.pick("0", "1", "2", "15", "16", "-1", "x")}
	case 22:
		return []string{"SETBIT", k, g.bit(), g.pick("0", "1", "1", "2", "x")}
	case 23:
		return []string{"GETBIT", k, g.bit()}
	case 24:
		return append([]string{"BITCOUNT", k}, g.bitRange()...)
	case 25:
		return append([]string{"BITPOS", k, g.pick("0", "1", "1", "2", "x")}, g.bitRange()...)
	case 26:
		return append([]string{"BITOP", g.pick("AND", "or", "XOR", "NOT", "NAND"), k}, g.keys()...)
	case 27:
		return append([]string{"LCS", k, g.key()}, g.lcsOptions()...)
	case 28:
		return append([]string{"BITFIELD", k}, g.fields()...)
	case 29:
		return append([]string{"BITFIELD_RO", k}, g.fields()...)
	}
	return []string{"TYPE", k}
}

func (g *generator) pickInt(numbers ...int) int { return numbers[g.rng.Intn(len(numbers))] }

func (g *generator) general() command {
	switch g.rng.Intn(18) {
	case 16:
		return command{words: []string{"RANDOMKEY"}, rule: anyKey}
	case 17:
		return command{words: g.toolCommand()}
	case 0:
		return command{words: []string{"DBSIZE"}}
	case 1:
		return command{words: []string{"SELECT", g.pick("0", "1", "2", "15", "16", "-1", "x", "")}}
	case 2:
		return command{words: []string{"KEYS", g.pattern()}, rule: anyOrder}
	case 3, 4:
		if g.counted {
			return command{words: []string{"PING"}}
		}
		words := []string{"SCAN", g.pick("0", "0", "0", "0", "x", "", " 0", "0x")}
		for range g.rng.Intn(3) {
			words = append(words, g.scanOption()...)
		}
		return command{words: words, rule: anyCursor}
	case 5:
		if g.rng.Intn(4) == 0 {
			return command{words: []string{g.pick("FLUSHDB", "FLUSHALL"), g.pick("ASYNC", "sync", "FOO")}}
		}
		return command{words: []string{"TYPE", g.key()}}
	case 6:
		return command{words: []string{"PING", g.value()}}
	case 7:
		return command{words: []string{"ECHO", g.value()}}
	case 8:
		return command{words: append([]string{g.pick("FOO", "GETT", "CLUSTERS", "", "se\r\nt", strings.Repeat("z", 200))}, g.keys()...)}
	case 9:
		return command{words: []string{"CLIENT", g.pick("GETNAMEX", "NOPE", "", "i d")}}
	case 10:
		return command{words: []string{"CLIENT", "SETNAME", g.pick("me", "", "a b", "x\n")}}
	case 11:
		return command{words: []string{"CLIENT", "GETNAME"}}
	case 12:
		return command{words: []string{"CLIENT", "NO-EVICT", g.pick("ON", "off", "x")}}
	case 13:
		return command{words: []string{"CONFIG", "SET", g.pick("nope", "maxclients"), g.pick("x", "0")}}
	case 14:
		if g.rng.Intn(2) == 0 {
			return command{words: append([]string{"COMMAND", "GETKEYS", g.pick("EVAL", "evalsha", "EVAL_RO", "EVALSHA_RO"), "a", g.pick("0", "1", "2", "3", "-1", "x")}, g.keys()...)}
		}
		return command{words: append([]string{"COMMAND", "GETKEYS", g.pick("MSET", "del", "SET"), "a"}, g.keys()...)}
	}
	return command{words: []string{"AUTH", g.pick("x", "default"), "y"}}
}

func (g *generator) scanOption() []string {
	switch g.rng.Intn(4) {
	case 0:
		return []string{g.cased("COUNT"), g.pick("1", "3", "100", "0", "-1", "x", "")}
	case 1:
		return []string{g.cased("MATCH"), g.pattern()}
	case 2:
		return []string{g.cased("TYPE"), g.pick("string", "hash", "list")}
	}
	return []string{g.pick("FOO", "COUNT")}
}

func (g *generator) pattern() string {
	if g.rng.Intn(3) == 0 {
		return "*"
	}
	var b strings.Builder
	for range g.rng.Intn(6) {
		b.WriteString(g.pick("a", "b", "*", "?", "[", "]", "^", "-", "\\", "[a-c]", "[^a]", "key:", "c"))
	}
	return b.String()
}
