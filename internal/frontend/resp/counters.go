package resp

import (
	"maps"
	"slices"
)

// Counters are the sums of what all sessions of a port have counted. INFO shows them.
type Counters struct {
	hits, misses int64
	commands     []total // by row.index
	errors       map[string]int64
}

// total is what all sessions together have counted for one command.
type total struct {
	tally
	took times
}

// NewCounters returns counters that are all zero.
func NewCounters() *Counters {
	return &Counters{commands: make([]total, len(commands)), errors: map[string]int64{}}
}

// Scripts choose the words of their errors. What is too long, or one too many, counts as ERR.
const (
	longestWord = 32
	mostWords   = 128
)

// Add adds what a session has counted.
func (c *Counters) Add(n *Counts) {
	c.hits += n.hits
	c.misses += n.misses
	for i := range n.tallies {
		t, to := &n.tallies[i], &c.commands[n.tallies[i].cmd.index]
		to.calls, to.micros = to.calls+t.calls, to.micros+t.micros
		to.failed, to.rejected = to.failed+t.failed, to.rejected+t.rejected
		to.took.add(t.calls, t.micros/max(t.calls, 1))
	}
	for word, times := range n.errors {
		if _, known := c.errors[word]; !known && (len(word) > longestWord || len(c.errors) >= mostWords) {
			word = "ERR"
		}
		c.errors[word] += times
	}
}

// Reads is how many reads found a key, and how many found none.
func (c *Counters) Reads() (hits, misses int64) { return c.hits, c.misses }

// Clone returns a copy.
func (c *Counters) Clone() *Counters {
	return &Counters{c.hits, c.misses, slices.Clone(c.commands), maps.Clone(c.errors)}
}

// Calls is how many commands were executed.
func (c *Counters) Calls() (n int64) {
	for i := range c.commands {
		n += c.commands[i].calls
	}
	return n
}

// tally is what was counted for one command.
type tally struct {
	cmd                     *commandSpec
	calls, failed, rejected int64
	// micros is the time between taking commands up and answering them, summed up. In a session it
	// holds only the negative sum of the starting times: publish adds the end.
	micros int64
}

// Counts are what a session has counted since it last told its host. It tells it once for all
// commands that arrived together, not once for each.
type Counts struct {
	hits, misses int64
	tallies      []tally
	last         int              // index of the tally that was used last
	errors       map[string]int64 // error answers by their first word
}

func (n *Counts) of(c *commandSpec) *tally {
	if n.last < len(n.tallies) && n.tallies[n.last].cmd == c {
		return &n.tallies[n.last]
	}
	for n.last = range n.tallies {
		if n.tallies[n.last].cmd == c {
			return &n.tallies[n.last]
		}
	}
	n.last = len(n.tallies)
	n.tallies = append(n.tallies, tally{cmd: c})
	return &n.tallies[len(n.tallies)-1]
}

func (n *Counts) addErrors(word string, times int64) {
	if n.errors == nil {
		n.errors = map[string]int64{}
	}
	n.errors[word] += times
}
