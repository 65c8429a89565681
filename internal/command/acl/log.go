package acl

import "slices"

// Denial is an entry of ACL LOG.
type Denial struct {
	ID       int64
	Reason   Reason
	Context  string // toplevel, multi or lua
	Object   string // what was denied
	User     string
	Client   string // as in CLIENT LIST: the last one
	Count    int64
	From, At int64 // when it was noted first and last, Unix milliseconds
}

const (
	alike       = 60_000 // milliseconds between denials that make one entry
	looked      = 10     // of the latest entries are compared
	longestText = 128    // bytes that are kept of a name
)

// Log has the latest denials, the last one first.
type Log struct {
	most int
	next int64
	list []Denial
}

// Keep limits the log to so many entries.
func (l *Log) Keep(most int) { l.most, l.list = most, l.list[:min(len(l.list), most)] }

// Add notes a denial. Those that are alike make one entry, so that a client which tries again and again does
// not push out all others.
func (l *Log) Add(d Denial) {
	d.Object, d.User = d.Object[:min(len(d.Object), longestText)], d.User[:min(len(d.User), longestText)]
	d.ID, d.Count, d.From = l.next, 1, d.At
	at := slices.IndexFunc(l.list[:min(len(l.list), looked)], func(o Denial) bool {
		return o.Reason == d.Reason && o.Context == d.Context && o.Object == d.Object && o.User == d.User && d.At-o.At <= alike
	})
	if at >= 0 {
		old := l.list[at]
		d.ID, d.Count, d.From = old.ID, old.Count+1, old.From
		l.list = slices.Delete(l.list, at, at+1)
	} else {
		l.next++
	}
	l.list = slices.Insert(l.list, 0, d)
	l.list = l.list[:min(len(l.list), l.most)]
}

// Latest gives up to n entries.
func (l *Log) Latest(n int64) []Denial {
	return slices.Clone(l.list[:max(0, min(n, int64(len(l.list))))])
}

// Reset empties the log.
func (l *Log) Reset() { l.list = nil }
