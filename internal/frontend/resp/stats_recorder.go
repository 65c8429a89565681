package resp

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/command/script"
)

// statsRecorder accumulates a session's command statistics and its slowest command. It flushes them to
// the host once per batch of replies, so that a command takes no shared lock.
type statsRecorder struct {
	host interface {
		Clock
		LatencyHost
		SlowLogHost
		StatsHost
	}
	client *clientState

	counts  Counts
	slowest slowCandidate
}

// countReply counts an answer and its command. c is nil if the answer belongs to no command.
func (r *statsRecorder) countReply(c *commandSpec, answer []byte, began int64) {
	if answer[0] == '-' {
		r.countError(c, answer)
	}
	if c != nil {
		t := r.counts.of(c)
		t.calls++
		t.micros -= began
	}
}

func (r *statsRecorder) countError(c *commandSpec, answer []byte) {
	word, _, _ := bytes.Cut(bytes.TrimRight(answer[1:], "\r\n"), []byte{' '})
	r.counts.addErrors(string(word), 1)
	if c != nil {
		r.counts.of(c).failed++
	}
}

// countScriptCalls counts what a script has called. That took no time: it is the script's.
func (r *statsRecorder) countScriptCalls(c *script.Counts) {
	now := r.host.Micros()
	for name, n := range c.Commands {
		if row := commands[name]; row != nil {
			t := r.counts.of(row)
			t.calls, t.failed, t.rejected = t.calls+n.Calls, t.failed+n.Failed, t.rejected+n.Rejected
			t.micros -= n.Calls * now
		}
	}
	for word, times := range c.Errors {
		r.counts.addErrors(word, times)
	}
}

// flush hands the counts to the host.
func (r *statsRecorder) flush() {
	n := &r.counts
	if len(n.tallies)+len(n.errors) == 0 {
		return // hits and misses are published with the command they belong to
	}
	now := r.host.Micros()
	r.recordSlowest(now)
	for i := range n.tallies {
		n.tallies[i].micros += n.tallies[i].calls * now
	}
	r.host.Count(n)
	n.hits, n.misses, n.tallies = 0, 0, n.tallies[:0]
	clear(n.errors)
}

// recordSlowest puts the longest command into the slow log, if it was slow. So commands that are
// answered together have one entry, and a store that is slow as a whole does not drown in entries.
func (r *statsRecorder) recordSlowest(now int64) {
	if r.slowest.cmd == nil {
		return
	}
	took := now - r.slowest.start
	if most := r.host.SlowerThan(); most >= 0 && took >= most {
		r.host.NoteSlow(SlowCommand{
			At: r.host.Now() / 1000, Micros: took, Args: r.slowest.args.words(), Conn: r.client.id, Name: r.client.Name,
		})
	}
	if millis := took / 1000; millis >= r.host.SpikesFrom() {
		r.host.Spikes(func(l *LatencyMonitor) { l.Add(r.host.Now()/1000, millis) })
	}
	r.slowest.cmd = nil
}
