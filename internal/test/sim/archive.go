package sim

import (
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

// FeedConn and DumpConn are the connections of World.Feed.
const FeedConn, DumpConn step.ConnID = math.MaxUint32, math.MaxUint32 - 1

// FeedClient reads the change feed, or DS CHANGES. It adds its requests to the steps that a core takes anyway, so it
// can act in the middle of any scenario.
type FeedClient interface {
	AppendRequest(r *Router, batch []step.Input) []step.Input
	OnEffects(r *Router, e *step.Effects)
}

// FeedRequest returns an action of DS FEED.
func FeedRequest(action int64, position []byte) step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpFeed, Conn: FeedConn, Args: command.Args{N: action, Value: position}}
	if action == step.FeedRead {
		in.M = step.FeedRenewals
	}
	return in
}

// DumpRequest returns an action of DS SNAPSHOT ALL.
func DumpRequest(action int64) step.Input {
	in := FeedRequest(action, nil)
	in.Conn = DumpConn
	return in
}

// Archive is what a reader of the change feed has stored.
type Archive struct {
	Segments []Segment
	Image    Image // since the start of the latest complete base
	NextBase Image // since the start of the base in progress, if there is one

	unread  []byte
	pending []*Archived // after the latest cut
}

// Segment is a cut, with the records since the previous one.
type Segment struct {
	*changes.Cut
	Records []*Archived
}

// Archived is a record with its value, which a renewal has too.
type Archived struct {
	changes.Record
	Value []byte
}

// Name identifies a key or a page.
type Name struct {
	DB  kv.DB
	Key string
}

// Image has the newest record of each name.
type Image map[Name]*Archived

func (m Image) merge(records []*Archived) {
	for _, r := range records {
		name := Name{r.DB, string(r.Key)}
		if old := m[name]; m != nil && (old == nil || r.Head.Newer(old.Head) || r.Head == old.Head && old.Damaged) {
			m[name] = r
		}
	}
}

// Position returns the position after the first n segments.
func (a *Archive) Position(n int) []byte {
	if n == 0 {
		return nil
	}
	return a.Segments[n-1].Position
}

// Truncate keeps the first n segments, and discards the rest of the stream.
func (a *Archive) Truncate(n int) {
	if a.unread, a.pending = nil, nil; n == len(a.Segments) {
		return
	}
	kept := a.Segments[:n]
	*a = Archive{}
	for _, s := range kept {
		a.store(s)
	}
}

// Append decodes the next bytes of a stream, and calls stored after each cut.
func (a *Archive) Append(b []byte, stored func(Segment)) error {
	for a.unread = append(a.unread, b...); len(a.unread) > 0; {
		r := &Archived{}
		cut, n, err := changes.Decode(a.unread, &r.Record)
		end := n + r.ValueBytes()
		if n == 0 || err != nil || end > len(a.unread) {
			return err
		}
		r.Value, a.unread = a.unread[n:end], a.unread[end:]
		if r.Renewal {
			r.Value = a.findValue(Name{r.DB, string(r.Key)})
		}
		switch {
		case cut != nil:
			s := Segment{cut, a.pending}
			a.store(s)
			stored(s)
		case r.Damaged || r.Head.Checksum == kv.Checksum(r.Head.Kind, r.Head.Expiry, r.Value):
			a.pending = append(a.pending, r)
		default:
			return fmt.Errorf("the feed has a wrong value for %q", r.Key)
		}
	}
	return nil
}

// findValue returns the value of a name's newest record so far, in the newest base.
func (a *Archive) findValue(name Name) []byte {
	newest := Image{name: a.Image[name]}
	if a.NextBase != nil {
		newest[name] = a.NextBase[name]
	}
	if newest.merge(a.pending); newest[name] == nil {
		return nil
	}
	return newest[name].Value
}

func (a *Archive) store(s Segment) {
	a.Segments, a.pending = append(a.Segments, s), nil
	a.Image.merge(s.Records)
	a.NextBase.merge(s.Records)
	if s.Flags&changes.BeginsBase != 0 {
		a.NextBase = Image{}
	} else if s.Flags&changes.EndsBase != 0 {
		a.Image, a.NextBase = a.NextBase, nil
	}
}
