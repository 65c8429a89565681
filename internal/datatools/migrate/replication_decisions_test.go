package migrate

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func describeOperations(ops []operation) string {
	var lines []string
	for _, o := range ops {
		words := o.words
		if o.effect == retimes {
			words = slices.Concat([]string{"retime"}, words[3:])
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return strings.Join(lines, "; ")
}

func TestTranslation(t *testing.T) {
	for command, want := range map[string]string{
		"set k v nx ex 5":                               "SET k v PXAT 6000", // Redis 6
		"SETEX k 5 v":                                   "SET k v PXAT 6000",
		"EXPIRE k 5":                                    "PEXPIREAT k 6000",
		"PEXPIREAT k 9000 GT":                           "PEXPIREAT k 9007",
		"EXPIREAT k 9223372036854775807":                fmt.Sprint("PEXPIREAT k ", maxExpiry/1000*1000+7),
		"SET k v IFEQ px KEEPTTL":                       "SET k v KEEPTTL",
		"MSETEX 2 a 1 b 2 NX PXAT 9000":                 "SET a 1 PXAT 9007; SET b 2 PXAT 9007",
		"UNLINK a b":                                    "DEL a; DEL b",
		"RESTORE-ASKING k 50 payload":                   "RESTORE k 1050 payload REPLACE ABSTTL",
		"RESTORE k 0 payload IDLETIME 3 ABSTTL":         "RESTORE k 0 payload REPLACE ABSTTL",
		"HSETEX k FNX PXAT 9000 FIELDS 2 a 1 b 2":       "HSET k a 1 b 2; HPEXPIREAT k 9007 FIELDS 2 a b",
		"HSETEX k KEEPTTL FIELDS 1 a 1":                 "HSETEX k KEEPTTL FIELDS 1 a 1",
		"HEXPIREAT k 9 GT FIELDS 1 a":                   "HPEXPIREAT k 9007 GT FIELDS 1 a",
		"MSETEX 99999999999 a 1":                        "MSETEX 99999999999 a 1",
		"ZUNIONSTORE k 99999999999999999999999999 a -1": "ZUNIONSTORE k 99999999999999999999999999 a -1",
	} {
		ops := translator{receivedAt: 1000, clockShift: 7}.translate(strings.Fields(command))
		if got := describeOperations(ops); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
	for command, want := range map[string]string{
		"SORT a BY store GET store STORE b":         "[{0 b}] [{0 a}]",
		"GEORADIUSBYMEMBER a store 1 m STOREDIST b": "[{0 b}] [{0 a}]",
		"ZINTERSTORE c 2 a b WEIGHTS 1 2":           "[{0 c}] [{0 a} {0 b}]",
		"COPY a b db 3":                             "[{3 b}] [{0 a}]",
		"XACKDEL a g ACKED IDS 1 1-0":               "[{0 a}] []",
		"XDELEX a IDS 1 1-0":                        "[{0 a}] []",
		"MOVE a 3":                                  "[{0 a} {3 a}] []",
		"XGROUP SETID a g 0":                        "[{0 a}] []",
	} {
		type plain struct {
			db  int
			key string
		}
		show := func(keys []keyRef) (all []plain) {
			for _, k := range keys {
				all = append(all, plain(k))
			}
			return all
		}
		o := translator{}.translate(strings.Fields(command))[0]
		if got := fmt.Sprint(show(o.writes), " ", show(o.reads)); got != want {
			t.Errorf("%s: writes and reads %s, want %s", command, got, want)
		}
	}
}

func TestTranslationOfTrimming(t *testing.T) {
	for command, want := range map[string]string{
		"XADD k KEEPREF MAXLEN = 5 LIMIT 9 1-0 ACKED v": "[XADD k KEEPREF MAXLEN = 5 1-0 ACKED v] false",
		"XADD k delref MINID = 5 LIMIT 9 6-0 LIMIT 1":   "[XADD k delref MINID = 5 6-0 LIMIT 1] true",
		"XTRIM k MAXLEN = 5 LIMIT 9 ACKED":              "[XTRIM k MAXLEN = 5 ACKED] true",
		"XTRIM k LIMIT":                                 "[XTRIM k LIMIT] false",
	} {
		o := translator{}.translate(strings.Fields(command))[0]
		if got := fmt.Sprint(o.words, o.uncertain); got != want {
			t.Errorf("%s: the words and uncertain are %s, want %s", command, got, want)
		}
	}
}

func TestDeadlines(t *testing.T) {
	const now, near, far = 1_000_000, 1_005_000, 9_000_000
	expand := strings.NewReplacer("NEAR", fmt.Sprint(near), "HELDFAR", fmt.Sprint(far+holdPeriod), "FAR", fmt.Sprint(far),
		"HELD", fmt.Sprint(near+holdPeriod)).Replace
	for _, c := range []struct {
		commands, sent string
		now, syncedAt  int64
		swept          string
	}{
		{"SET k v PXAT NEAR", "SET k v PXAT HELD", near + 5000, now, ""},
		{"SET k v PXAT NEAR", "SET k v PXAT HELD", near + 5000, near + 2000, "retime k HELD NEAR"},
		{"PEXPIREAT k FAR", "PEXPIREAT k FAR", far - holdHorizon + 1, now, "retime k FAR HELDFAR"},
		{"PEXPIREAT k NEAR; RENAME k l; PEXPIREAT m NEAR; SET m v", "PEXPIREAT k HELD; RENAME k l; PEXPIREAT m HELD; SET m v", far, far, "retime l HELD NEAR"},
		{"PEXPIREAT k NEAR; COPY k l; PERSIST k", "PEXPIREAT k HELD; COPY k l DB 0 REPLACE; PERSIST k", far, far, "retime l HELD NEAR"},
		{
			"HPEXPIREAT h NEAR FIELDS 2 a b; HSET h b 1; HPEXPIREAT h FAR GT FIELDS 2 a b; HPEXPIREAT h NEAR GT FIELDS 1 a; HPEXPIREAT h NEAR NX FIELDS 2 a b",
			"HPEXPIREAT h HELD FIELDS 2 a b; HSET h b 1; HPEXPIREAT h FAR FIELDS 1 a; HPEXPIREAT h HELD FIELDS 1 b",
			near + 5000, near + 2000, "retime h HELD NEAR b",
		},
	} {
		ds := deadlines{keys: map[keyRef]keyDeadlines{}}
		var sent []operation
		for command := range strings.SplitSeq(expand(c.commands), ";") {
			if o := (translator{}).translate(strings.Fields(command))[0]; ds.track(&o, now) {
				sent = append(sent, o)
			}
		}
		swept, _ := ds.sweep(c.now, c.syncedAt)
		if describeOperations(sent) != expand(c.sent) || describeOperations(swept) != expand(c.swept) {
			t.Errorf("%s: sent %s, and swept %s", c.commands, describeOperations(sent), describeOperations(swept))
		}
	}
}

func TestOutageBeyondTheHorizonIsNoticed(t *testing.T) {
	ds := deadlines{keys: map[keyRef]keyDeadlines{{0, "k"}: {deadline: deadline{1 << 40, 1 << 40}}}}
	now := int64(1)
	for i, pause := range []int64{0, 1000, holdHorizon / 2, 1000, holdHorizon, 1000, 1000} {
		now += pause
		if _, lapsed := ds.sweep(now, 0); lapsed != (pause == holdHorizon) {
			t.Errorf("sweep %d: lapsed is %t", i, lapsed)
		}
	}
}

// The keys of TestMirrorDecisions are named after their state in the store.
func TestMirrorDecisions(t *testing.T) {
	for _, c := range []struct{ commands, run, detached, conflicts string }{
		{"INCR copied; RPUSH new x", "INCR copied; RPUSH new x", "", ""},
		{"INCR old; INCR old", "DEL old; INCR old; INCR old", "", ""},
		{"DEL old copied", "DEL copied", "", ""},
		{"INCR client", "", "", "client"},
		{"DEL client", "", "", "client"},
		{"RENAME copied client", "DEL copied", "", "client"},
		{"LMOVE client copied LEFT LEFT; LPOP copied", "", "copied", "client"},
		{"SUNIONSTORE new old; SADD new x", "", "new", ""},
		{"APPEND copied toolong; RENAME copied new", "DEL copied; DEL copied", "new", ""},
		{"APPEND copied toolong; SET copied x; INCR copied", "DEL copied; SET copied x; INCR copied", "", ""},
	} {
		m := newMirror(newLedger(), &storeFacts{databases: 1, maxKey: 100, maxValue: 6})
		present := fingerprint{present: true, digest: 1}
		m.put(0, "copied", present, copied, 0)
		m.put(0, "client", present, copied, 0)
		m.put(0, "old", present, preexisting, 0)
		if m.inspect(keyRef{0, "copied"}, present, 0) || !m.inspect(keyRef{0, "client"}, fingerprint{present: true, digest: 2}, 0) {
			t.Fatal("a stamp was misjudged")
		}
		var ops, run []operation
		for command := range strings.SplitSeq(c.commands, ";") {
			ops = append(ops, translator{}.translate(strings.Fields(command))...)
			if strings.Contains(command, "toolong") {
				ops[len(ops)-1].refusal = m.store.refusalOf(&ops[len(ops)-1])
			}
		}
		d := m.plan(ops)
		if len(m.detached)+len(m.contested) > 0 {
			t.Errorf("%s: planning has changed the mirror", c.commands)
		}
		for _, s := range d.steps {
			run = append(run, *s.operation)
		}
		d.commit(nil)
		var detached, conflicts string
		for k := range m.detached {
			detached += k.key
		}
		for k := range m.contested {
			conflicts += k.key
		}
		if describeOperations(run) != c.run || detached != c.detached || conflicts != c.conflicts {
			t.Errorf("%s: ran %q, detached %q, conflicts %q", c.commands, describeOperations(run), detached, conflicts)
		}
	}
}

func TestBatchesKeepTransactionsWhole(t *testing.T) {
	ops := []operation{{}, {continues: true}, {continues: true}, {continues: true}, {}}
	if got := []int{splitBatch(ops), splitBatch(ops[1:]), extendToTransaction(ops, 2)}; !slices.Equal(got, []int{1, 0, 5}) {
		t.Error(got)
	}
}
