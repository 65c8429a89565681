package campaign

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Streams in the collection workload. oracle/streams.go has the model and the syntax of its statements. In
// the templates, $x is an ID, $g a group and $a a consumer.

func init() {
	collectionTemplates["stream"] = []string{
		"xadd $k * $m $e", "xrange $k", "xadd $k f $e", "xcapped $k $i f $e", "xtrim $k $i", "xdel $k $x $x", "xlen $k", "xafter $k $x $n",
		"xcreate $k $g", "xcreate $k $g", "xcreate $k g", "xdestroy $k $g", "xrewind $k $g $x", "xdismiss $k $g $a",
		"xnew $k $g $a $n", "xnew $k $g $a $n", "xnew $k g $a 1", "xboth $k $K g $a $n", "xagain $k $g $a", "xsteal $k $g $a $n",
		"xack $k $g $x", "xack $k g * $x", "xpending $k $g",
	}
	collectionScenarios = append(collectionScenarios,
		faultSpec{"router crash with blocked stream consumers", []faultClass{rowRouter, rowClients}, 3, onCollections(consumersAcrossRestart)})
}

// streamCommands has the command for each statement. A number is the statement's word with that index, and
// "3..." is all from it on.
var streamCommands = map[string]string{
	"xadd": "xadd 1 1-* 2...", "xcapped": "xadd 1 maxlen 2 1-* 3...", "xtrim": "xtrim 1 maxlen 2", "xrange": "xrange 1 - +",
	"xafter": "xread count 3 streams 1 2", "xcreate": "xgroup create 1 2 0-0 mkstream", "xdestroy": "xgroup destroy 1 2",
	"xrewind": "xgroup setid 1 2 3", "xdismiss": "xgroup delconsumer 1 2 3", "xnew": "xreadgroup group 2 3 count 4 streams 1 >",
	"xboth": "xreadgroup group 3 4 count 5 streams 1 2 > >", "xagain": "xreadgroup group 2 3 streams 1 0-0",
	"xsteal": "xautoclaim 1 2 3 -1 - count 4", "xpending": "xpending 1 2 - + 9999",
}

// streamArguments returns the command for a statement, or nil if that is a command already. A blocking read
// has its timeout as an additional word.
func streamArguments(s *oracle.Statement) (argv []string) {
	for word := range strings.FieldsSeq(streamCommands[s.Argv[0]]) {
		switch index, rest := strings.CutSuffix(word, "..."); {
		case len(index) != 1 || index[0] < '1' || index[0] > '9':
			argv = append(argv, word)
		case rest:
			argv = append(argv, s.Argv[index[0]-'0':]...)
		default:
			argv = append(argv, s.Argv[index[0]-'0'])
		}
	}
	if millis, ok := strings.CutSuffix(s.Argv[len(s.Argv)-1], "ms"); ok && argv != nil {
		argv = slices.Insert(argv, 1, "block", millis)
	}
	return argv
}

// drawStreamWord draws the words of templates that only streams have, and returns any other unchanged.
func (g *collectionGenerator) drawStreamWord(word string) string {
	switch word {
	case "$x":
		return "1-" + strconv.Itoa(g.rng.IntN(pick(g.rng, 3, 6, 16)))
	case "$g":
		return pick(g.rng, "g", "g", "g", "h")
	case "$a":
		return pick(g.rng, "a", "b")
	}
	return word
}

// consumersAcrossRestart kills the router while entries are delivered to blocked consumers, acknowledged and
// trimmed. The next router must continue with the same IDs and pending entries.
func consumersAcrossRestart(c *collectionScenario) bool {
	key := oracle.CollectionKey(2)
	send := func(client int, form requestForm, template string) {
		c.call(client, form, statement(c.generator.expand(strings.ReplaceAll(template, "$k", key)).Argv...))
	}
	for _, template := range []string{"del $k", "xcreate $k g"} {
		send(0, asCommand, template)
		c.awaitReplies()
	}
	for range 2 + c.rng.IntN(6) {
		send(1, asBlocking, "xnew $k g a 1 300ms")
		send(2, asBlocking, "xnew $k g b $n 300ms")
		c.w.SettlePartly(c.rng.IntN(20))
		send(0, pick(c.rng, asCommand, asTransaction), "xadd $k * $m $e")
		c.w.SettlePartly(c.rng.IntN(20))
		send(3, asCommand, pick(c.rng, "xack $k g $x $x", "xack $k g $x $x", "xtrim $k 0", "xsteal $k g $a 2"))
		c.w.SettlePartly(c.rng.IntN(20))
	}
	if !c.killRouter() {
		return false
	}
	c.r.router.startRouter()
	for _, template := range []string{"xadd $k f $e", "xagain $k g a", "xnew $k g b 9", "dump $k"} {
		c.awaitReplies()
		send(0, asCommand, template)
	}
	return true
}
