package oracle

import (
	"math"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

// TestListing checks that a listing must show a key that existed throughout, must not show one that was
// absent throughout, and may do either otherwise.
func TestListing(t *testing.T) {
	call := func(op *command.Command, began, ended int64) *Call {
		c := &Call{Began: began, Ended: ended, Code: command.OK, Low: 100, High: 200}
		if c.In.Cmd = op; op == command.Set {
			c.In.Value = []byte("v")
		} else if op == command.Del {
			c.Code, c.N = command.Int, 1
		}
		return c
	}
	short := call(command.Set, 1, 2)
	short.In.Flags, short.In.N = command.PXAT, 150
	gone := call(command.Set, 1, 2)
	gone.In.Flags, gone.In.N = command.PXAT, 50
	for name, c := range map[string]struct {
		history          []*Call
		began, ended     int64
		there, elsewhere bool // may be listed, may be missing
	}{
		"never written":      {nil, 3, 4, false, true},
		"written before":     {[]*Call{call(command.Set, 1, 2)}, 3, 4, true, false},
		"written meanwhile":  {[]*Call{call(command.Set, 3, 6)}, 4, 5, true, true},
		"written afterwards": {[]*Call{call(command.Set, 5, 6)}, 3, 4, false, true},
		"deleted before":     {[]*Call{call(command.Set, 1, 2), call(command.Del, 3, 4)}, 5, 6, false, true},
		"deleted meanwhile":  {[]*Call{call(command.Set, 1, 2), call(command.Del, 4, 6)}, 3, 5, true, true},
		"expires meanwhile":  {[]*Call{short}, 3, 4, true, true},
		"expired before":     {[]*Call{gone}, 3, 4, false, true},
	} {
		list := &Call{Began: c.began, Ended: c.ended, Low: 100, High: 200}
		for _, there := range []bool{true, false} {
			want := c.there
			if !there {
				want = c.elsewhere
			}
			h := History{MaxValue: 100, Calls: append([]*Call{list.ListingEntry(0, 0, nil, there)}, c.history...)}
			if got := h.CheckLinearizable(0, 0) == nil; got != want {
				t.Errorf("%s: listed %v is judged %v", name, there, got)
			}
		}
	}
}

// TestListingDoesNotCommitWrites checks that a listed write with an unknown outcome may disappear again. An
// acknowledged write may not, and no write may be listed before it was sent.
func TestListingDoesNotCommitWrites(t *testing.T) {
	set := &Call{Began: 1, Ended: math.MaxInt64, Unknown: true}
	set.In.Cmd, set.In.Value = command.Set, []byte("v")
	list := (&Call{Began: 2, Ended: 3}).ListingEntry(0, 0, nil, true)
	read := &Call{Began: 4, Ended: 5, Code: command.Nil}
	read.In.Cmd = command.Get
	h := History{MaxValue: 100, Calls: []*Call{set, list, read}}
	if err := h.CheckLinearizable(0, 0); err != nil {
		t.Error(err)
	}
	set.Unknown, set.Ended, set.Code = false, 2, command.OK
	if h.CheckLinearizable(0, 0) == nil {
		t.Error("an answered write was listed, then gone")
	}
	set.Unknown, set.Ended, set.Began, list.Began = true, math.MaxInt64, 4, 2
	if h.CheckLinearizable(0, 0) == nil {
		t.Error("a write was listed before it was asked for")
	}
}
