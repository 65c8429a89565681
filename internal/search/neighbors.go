package search

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
)

// The margin is the number of matches on each side of a page that a request reads before another attempt.
const (
	firstMargin, maxMargin = 16, 1 << 16
	marginGrowth           = 4
)

// errEnoughNeighbors ends the reading of neighbors.
var errEnoughNeighbors = errors.New("the neighbors have filled their memory")

// chooseMargin returns the margin of the attempt after previous, which may be nil.
func chooseMargin(previous *resultPage) int {
	if previous == nil {
		return firstMargin
	}
	return min(max(firstMargin, marginGrowth*len(previous.Neighbors), len(previous.Hits)), maxMargin)
}

// readNeighbors reads the documents next to an outdated page. A write moves its document behind the equal matches,
// so the next attempt has other hits, which may change before they are read too. With the neighbors it needs no read:
// a hit has either changed, and is among the recent documents, or it was read here.
//
// A failure only costs the next attempt some reads.
func (r *request) readNeighbors(p *resultPage) {
	p.neighbors = map[string]*command.Document{}
	var bytes int64
	for keys := range slices.Chunk(p.Neighbors, readWindow) {
		err := r.store.read(r.call.Context, keys, func(i int, found reading) error {
			if found.document == nil {
				return nil
			}
			bytes += measureRecent(keys[i], found.document)
			if bytes > r.budget.Replies {
				return errEnoughNeighbors
			}
			if err := r.memory.resize(p.bytes + bytes); err != nil {
				return err
			}
			p.neighbors[keys[i]] = found.document
			return nil
		})
		if err != nil {
			return
		}
	}
}
