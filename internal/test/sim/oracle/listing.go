package oracle

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// ListingEntry returns a call that represents a listing's statement about one key in its page: the key
// existed at some moment during the listing, or it did not.
//
// A key that existed throughout the call must be listed, and one that was absent throughout must not be.
// Any other key may be listed or not. Two keys may be shown as of different moments.
func (c *Call) ListingEntry(key int, db kv.DB, name []byte, there bool) *Call {
	said := &Call{
		Client: c.Client, Key: key, In: step.Input{Cmd: Head, DB: db, Key: name}, Began: c.Began, Ended: c.Ended,
		Low: c.Low, High: c.High, Code: command.Int, fromListing: true,
	}
	if there {
		said.N = 1
	}
	return said
}

// isListing reports whether the call is a listing's statement about a key. It may take effect whenever it
// is true, and changes nothing.
func (c *Call) isListing() bool { return c.fromListing }

// matchesListing reports whether the listing's statement about the key is possible in this state.
func (s cell) matchesListing(c *Call) bool {
	if c.N == 1 {
		return s.mayBeLive(c)
	}
	return s.mayBeAbsent(c)
}

// withoutListings returns the history without any listings, and separately the listings' statements about
// one key.
func (h *History) withoutListings(key int) (rest *History, listings []*Call) {
	rest = &History{MaxValue: h.MaxValue}
	for _, c := range h.Calls {
		switch {
		case !c.isListing():
			rest.Calls = append(rest.Calls, c)
		case c.Key == key:
			listings = append(listings, c)
		}
	}
	return rest, listings
}

// asOf returns the history up to a listing's reply, with that listing. Calls that were in flight at that
// time get an unknown outcome.
func (h *History) asOf(listing *Call) *History {
	then := &History{MaxValue: h.MaxValue, Calls: []*Call{listing}}
	for _, c := range h.Calls {
		if c.Began > listing.Ended {
			continue
		}
		if c.Ended > listing.Ended && !c.Unknown && !c.NoEffect {
			open := *c
			open.Unknown, open.Ended, open.Value = true, math.MaxInt64, ""
			c = &open
		}
		then.Calls = append(then.Calls, c)
	}
	return then
}
