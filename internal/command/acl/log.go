package acl

import (
	"slices"
	"strings"
)

// Denial is an entry of ACL LOG.
type Denial struct {
	ID       int64
	Reason   Reason
	Context  string // toplevel, multi or lua
	Object   string // the denied command, key or channel
	User     string
	Client   string // the most recent client, formatted as in CLIENT LIST
	Count    int64
	From, At int64 // times of the first and last occurrence, in Unix milliseconds
}

const (
	mergeWindowMillis = 60_000 // maximum interval between denials that share an entry
	mergeLookback     = 10     // number of recent entries searched for a match
	maxNameLength     = 128    // bytes kept of an object or user name
	maxClientLength   = 4096   // bytes kept of a client's description
)

// clipText returns a copy of the first n bytes, which does not keep the rest in memory.
func clipText(text string, n int) string { return strings.Clone(text[:min(len(text), n)]) }

// Log holds the most recent denials, newest first.
type Log struct {
	maxLen int
	nextID int64
	list   []Denial
}

// SetMaxLen limits the log to maxLen entries.
func (l *Log) SetMaxLen(maxLen int) { l.maxLen, l.list = maxLen, l.list[:min(len(l.list), maxLen)] }

// Add records a denial. Repeated denials are merged into one entry, so that a retrying client does not push
// out all others.
func (l *Log) Add(d Denial) {
	d.Object, d.User = clipText(d.Object, maxNameLength), clipText(d.User, maxNameLength)
	d.Client = clipText(d.Client, maxClientLength)
	d.ID, d.Count, d.From = l.nextID, 1, d.At
	at := slices.IndexFunc(l.list[:min(len(l.list), mergeLookback)], func(o Denial) bool {
		return o.Reason == d.Reason && o.Context == d.Context && o.Object == d.Object && o.User == d.User && d.At-o.At <= mergeWindowMillis
	})
	if at >= 0 {
		old := l.list[at]
		d.ID, d.Count, d.From = old.ID, old.Count+1, old.From
		l.list = slices.Delete(l.list, at, at+1)
	} else {
		l.nextID++
	}
	l.list = slices.Insert(l.list, 0, d)
	l.list = l.list[:min(len(l.list), l.maxLen)]
}

// Latest returns up to n of the newest entries.
func (l *Log) Latest(n int64) []Denial {
	return slices.Clone(l.list[:max(0, min(n, int64(len(l.list))))])
}

// Reset empties the log.
func (l *Log) Reset() { l.list = nil }
