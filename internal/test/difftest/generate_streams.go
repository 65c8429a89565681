package difftest

import (
	"fmt"
	"math/rand"
	"slices"
	"strconv"
	"strings"
)

// streamTemplates are the commands of stream programs, in the notation of templates: a|b, ?a,b and +a,b.
// $K, $G and $C are the same key, group and consumer throughout a line.
//
// Redis 7.0 creates a consumer only when it gets an entry, so XGROUP CREATECONSUMER precedes each read and
// claim. Only "log" is trimmed with "~": its nodes in Redis are full, because it never is empty or has gaps.
// Only "whole" has its lag compared: Redis 7.0 miscounts after entries are removed.
var streamTemplates = strings.Split(strings.TrimSpace(`
XADD $K ?NOMKSTREAM $new +$name,$value
XADD $K MAXLEN ?= $length $new +$name,$value
XADD $K MINID $id ?NOMKSTREAM $new|$id $name $value
XTRIM $K MAXLEN $length|$length|$count ?LIMIT,$count
XTRIM $K MINID ?= $id
XADD log MAXLEN ~ 1|150|420 ?LIMIT,0|99|100|250 1-* f v
XTRIM log MAXLEN ~ 1|150|420 ?LIMIT,0|99|100|250
XTRIM log MAXLEN 333|777
XDEL $K +$id
XADD whole $new f v
XGROUP CREATE|SETID whole $G $id|0|$
XGROUP CREATECONSUMER whole $G $C ; XREADGROUP GROUP $G $C COUNT 1|2 STREAMS whole > ; XINFO GROUPS whole
XSETID $K $future ?ENTRIESADDED,$length ?MAXDELETEDID,$id
XLEN $K|log
XRANGE $K $low $high ?COUNT,$count
XREVRANGE $K $high $low ?COUNT,$count
XREAD ?COUNT,$count STREAMS $K $id|$id|0|$
XREAD ?COUNT,$count STREAMS $K $key $id|$ $id|0
XGROUP CREATE $K $G $id|0|$ ?MKSTREAM ?ENTRIESREAD,$count
XGROUP CREATE $K $G 0 MKSTREAM
XGROUP SETID $K $G $id|$id|$|- ?ENTRIESREAD,$count
XGROUP CREATECONSUMER|DELCONSUMER $K $G $C
XGROUP DESTROY $K $G|none|none|none
XGROUP CREATECONSUMER $K $G $C ; XREADGROUP GROUP $G $C ?COUNT,$count ?NOACK STREAMS $K >
XGROUP CREATECONSUMER $K $G $C ; XREADGROUP GROUP $G $C COUNT $length STREAMS $K >
XGROUP CREATECONSUMER $K $G $C ; XREADGROUP GROUP $G $C ?COUNT,$count STREAMS $K 0|$id
XGROUP CREATECONSUMER x1 $G $C ; XGROUP CREATECONSUMER $K $G $C ; XREADGROUP GROUP $G $C COUNT 2 STREAMS x1 $K >|0 >|>|$id
XGROUP CREATECONSUMER $K $G $C ; XREADGROUP GROUP $G $C BLOCK 0 STREAMS $K 0
XACK $K $G +$id
XPENDING $K $G
XPENDING $K $G ?IDLE,$idle $low $high $length|$count ?$C
XGROUP CREATECONSUMER $K $G $C ; XCLAIM $K $G $C $idle +$id ?IDLE,7200000|0|-5 ?RETRYCOUNT,$count ?FORCE ?JUSTID ?LASTID,$id
XGROUP CREATECONSUMER $K $G $C ; XCLAIM $K $G $C 0 +$id TIME 1000|-1|9000000000000 FORCE
XGROUP CREATECONSUMER $K $G $C ; XAUTOCLAIM $K $G $C $idle $low ?COUNT,$count ?JUSTID
XINFO GROUPS|STREAM $K
XINFO CONSUMERS $K $G
XINFO STREAM $K FULL ?COUNT,$count
TYPE|EXISTS|PERSIST $K
COPY $K x3|$key ?REPLACE
RENAME|RENAMENX x3 $key|x3|x3
DEL x3|none|$key
SET string|string|x3 text
OBJECT ENCODING $K
`), "\n")

var streamKeys = []string{"x1", "x2", "x3", "log", "whole"}

// streamGenerator produces random commands on streams. Their IDs are explicit, so that both peers agree.
type streamGenerator struct {
	*rand.Rand
	burst int // limit on the entries that are added in a row
	width int // limit on the length of a value
	ms    int // of the newest ID
	bound map[string]string
}

func (g *streamGenerator) oneOf(words ...string) string { return words[g.Intn(len(words))] }

func (g *streamGenerator) key() string {
	if g.Intn(30) == 0 {
		return g.oneOf("string", "none")
	}
	return g.oneOf("x1", "x1", "x1", "x2", "x3")
}

// draw returns the commands of one template, or a burst of XADDs.
func (g *streamGenerator) draw() (list [][]string) {
	g.bound = map[string]string{"$K": g.key(), "$G": g.oneOf("g", "g", "g", "g\x00", "gh", ""), "$C": g.oneOf("a", "a", "b", "a\x00\x01", "")}
	lines := strings.Split(streamTemplates[g.Intn(len(streamTemplates))], ";")
	if g.Intn(40) == 0 {
		lines = slices.Repeat([]string{g.oneOf("XADD $K $new $name $value", "XADD $K $new f $value", "XADD log 1-* f v")}, 1+g.Intn(g.burst))
	}
	for _, line := range lines {
		list = append(list, g.expand(nil, strings.Fields(line)))
	}
	return list
}

func (g *streamGenerator) expand(words, template []string) []string {
	for _, word := range template {
		times := 1
		switch word[0] {
		case '?':
			times = g.Intn(2)
		case '+':
			times = 1 + g.Intn(4)
		default:
			words = append(words, g.argument(g.oneOf(strings.Split(word, "|")...)))
			continue
		}
		for range times {
			words = g.expand(words, strings.Split(word[1:], ","))
		}
	}
	return words
}

func (g *streamGenerator) argument(word string) string {
	switch word {
	case "$K", "$G", "$C":
		return g.bound[word]
	case "$key":
		return g.key()
	case "$new":
		g.ms += g.Intn(2)
		return strconv.Itoa(g.ms) + g.oneOf("-*", "-*", "-*", "-*", "-1", "")
	case "$future": // Redis 7.0 accepts a last ID below the greatest deleted one
		g.ms += 2
		return strconv.Itoa(g.ms)
	case "$id":
		return g.id()
	case "$low":
		return g.oneOf("-", "-", "(-", g.id(), g.id(), "("+g.id())
	case "$high":
		return g.oneOf("+", "+", g.id(), "("+g.id())
	case "$name":
		return g.oneOf("f", "field", "", "12")
	case "$value":
		return strings.Repeat(g.oneOf("v", "7", "\x00"), g.Intn(1+g.width))
	case "$count":
		return g.oneOf("0", "1", "1", "2", "3", "10", "-1")
	case "$length":
		return strconv.Itoa(g.Intn(5 + 4*g.burst))
	case "$idle":
		return g.oneOf("0", "0", "-1", "3600000")
	}
	return word
}

// id returns an ID that was probably added.
func (g *streamGenerator) id() string {
	if g.Intn(40) == 0 {
		return g.oneOf("0", "0-0", "0-1", "0-18446744073709551615", "1-18446744073709551616", "1-", "-1", "01-01", "1-2-3", "x")
	}
	ms := g.ms + 1 - g.Intn(1+min(g.ms, []int{5, g.burst, g.ms}[g.Intn(3)]))
	return fmt.Sprint(ms, g.oneOf("", "-0", "-0", "-1"))
}

// garble adds, removes or replaces arguments after those that name the consumer.
func (g *streamGenerator) garble(words []string) []string {
	fixed := 1
	if words[0] == "XREADGROUP" || strings.HasSuffix(words[0], "CLAIM") {
		fixed = 4
	} else if words[0] == "XSETID" && len(words) > 3 {
		fixed = 3
	} else if words[0] == "XSETID" {
		return words[:2]
	}
	switch at := fixed + g.Intn(len(words)-fixed); g.Intn(3) {
	case 0:
		return append(words, g.oneOf("FOO", "1", "COUNT", "LIMIT", "JUSTID"))
	case 1:
		return words[:at]
	default:
		words[at] = g.oneOf("FOO", "", "0", "1", "-2", "5")
		if (strings.HasSuffix(words[0], "CLAIM") && at == 4 || words[at-1] == "IDLE") && (words[at] == "1" || words[at] == "5") {
			words[at] = "0" // whether an entry has been idle for a few milliseconds depends on timing
		}
		return words
	}
}
