package difftest

import (
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"
)

// RunStreams is like RunCollections, for commands on streams.
func RunStreams(t *testing.T, addr string, programs, length int) (commands int) {
	theirs := StartRedis(t)
	for seed := range programs {
		t.Run(fmt.Sprintf("streams=%d", seed), func(t *testing.T) {
			p := streamProgram{
				startProgram(t, addr, theirs, seed),
				streamGenerator{Rand: rand.New(rand.NewSource(int64(seed))), burst: []int{3, 20, 150}[seed%3], width: []int{1, 30, 700}[seed/3%3]},
			}
			if seed%4 < 2 {
				p.subscribe(pair{dial(t, addr), dial(t, theirs)})
				p.call(exactly, "CONFIG", "SET", "notify-keyspace-events", "Kg$tn")
			}
			for p.commands < length {
				p.runPipeline()
			}
			for _, key := range streamKeys {
				p.compare([][]string{{"XINFO", "STREAM", key, "FULL", "COUNT", "0"}}, false)
			}
			commands += p.commands
		})
	}
	return commands
}

// streamProgram is one client that sends the same stream commands to the store and to Redis.
type streamProgram struct {
	collectionProgram
	streamGenerator
}

// runPipeline generates and compares some commands, sometimes as a transaction.
func (p *streamProgram) runPipeline() {
	var list [][]string
	transaction := p.Intn(6) == 0
	for range 1 + p.Intn(20) {
		drawn := p.draw()
		switch last := &drawn[len(drawn)-1]; {
		case slices.Contains(*last, "BLOCK") || slices.Contains(*last, "log"):
		case p.Intn(15) == 0 && !transaction:
			*last = p.garble(*last)
		case p.Intn(10) == 0:
			*last = append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, *last...)
		}
		if list = append(list, drawn...); !transaction && p.Intn(20) == 0 { // WATCH notices only some writes
			list = slices.Insert(list, len(list)-1, []string{"WATCH", p.key()})
			list = append(list, []string{"MULTI"}, []string{"EXEC"})
		}
	}
	p.compare(list, transaction)
	if p.subscriber != nil {
		if got, want := p.readEvents(p.subscriber.store), p.readEvents(p.subscriber.redis); !slices.Equal(got, want) {
			p.t.Fatalf("notifications of %.40q\nstore %q\nredis %q", list, got, want)
		}
	}
}

func (p *streamProgram) compare(list [][]string, transaction bool) {
	var all []command
	for _, words := range list {
		all = append(all, command{words: words})
	}
	sent := all
	if transaction {
		sent = slices.Concat([]command{{words: []string{"MULTI"}}}, all, []command{{words: []string{"EXEC"}}})
	}
	got, want := p.exchange(p.store, sent), p.exchange(p.redis, sent)
	if transaction {
		if got, want = got[len(sent)-1].list, want[len(sent)-1].list; len(got) != len(all) || len(want) != len(all) {
			p.t.Fatalf("EXEC of %v: the store has %d replies, and redis %d", all, len(got), len(want))
		}
	}
	for i, c := range all {
		p.check(c, comparableReply(c.words, got[i]), comparableReply(c.words, want[i]))
	}
}

// comparableReply removes from a reply what depends on time, on Redis' memory layout or on its version.
func comparableReply(words []string, r reply) reply {
	if words[0] == "EVAL" {
		words = words[3:]
	}
	switch {
	case strings.HasPrefix(r.text, "ERR Unbalanced"): // reworded in Redis 7.2
		r.text = "ERR Unbalanced"
	case words[0] == "XINFO":
		return withoutFields(r, slices.Contains(words, "whole"))
	case words[0] == "XPENDING" && len(words) > 3:
		hideDeliveryTimes(r)
	}
	return r
}

// incomparableFields are fields of XINFO.
var incomparableFields = strings.Fields("radix-tree-keys radix-tree-nodes idle inactive seen-time active-time")

func withoutFields(r reply, keepsLag bool) reply {
	all := r.list
	if r.list = nil; len(all) > 0 {
		r.text = ""
	}
	for i := 0; i < len(all); i++ {
		if name := all[i].text; slices.Contains(incomparableFields, name) || !keepsLag && (name == "lag" || name == "entries-read") {
			i++
			continue
		}
		if all[i].text == "pending" {
			hideDeliveryTimes(all[i+1])
		}
		r.list = append(r.list, withoutFields(all[i], keepsLag))
	}
	return r
}

// hideDeliveryTimes clears the time in each pending entry, which precedes its delivery count.
func hideDeliveryTimes(pending reply) {
	for _, entry := range pending.list {
		entry.list[len(entry.list)-2].text = ""
	}
}
