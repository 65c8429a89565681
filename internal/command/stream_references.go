package command

import (
	"iter"
	"slices"
)

// This file implements the deletion of entries that consumer groups may refer to: XDELEX, XACKDEL, and
// trimming with DELREF or ACKED.

var (
	_ = registerOnStream(Command{Name: "xdelex"}, xdelex)
	_ = registerOnStream(Command{Name: "xackdel"}, countingLookup(xackdel))
)

// referencePolicy says how a deletion treats an entry that a group has not acknowledged. The zero value
// means that no option was given, and acts like keepReferences.
type referencePolicy uint8

const (
	keepReferences   referencePolicy = iota + 1 // the entry is deleted, and stays pending
	deleteReferences                            // the entry is deleted, and is pending in no group
	onlyAcknowledged                            // the entry stays
)

// parse sets the policy, and reports whether word is the first option that names one.
func (p *referencePolicy) parse(word []byte) bool {
	switch {
	case *p != 0:
		return false
	case EqualFold(word, "keepref"):
		*p = keepReferences
	case EqualFold(word, "delref"):
		*p = deleteReferences
	case EqualFold(word, "acked"):
		*p = onlyAcknowledged
	}
	return *p != 0
}

// The results of XDELEX and XACKDEL for one ID.
const (
	entryNotFound   = -1
	entryDeleted    = 1
	entryReferenced = 2
)

// deletion is the state of one XDELEX or XACKDEL.
type deletion struct {
	policy  referencePolicy
	ids     []streamID
	results []int64 // for each ID; entryDeleted while the entry is a candidate
}

// parse parses the policy and the IDs. As in Redis, an invalid ID is no error unless the target exists.
func (d *deletion) parse(args [][]byte, targetExists bool) (failure string) {
	var texts [][]byte
	for len(args) > 0 {
		if d.policy.parse(args[0]) {
			args = args[1:]
			continue
		}
		if len(args) < 2 || !EqualFold(args[0], "ids") {
			return ErrSyntax
		}
		n, ok := ParseInt(args[1])
		if args = args[2:]; !ok || n < 1 {
			return "ERR Number of IDs must be a positive integer"
		} else if n > int64(len(args)) {
			return "ERR The `numids` parameter must match the number of arguments"
		}
		texts, args = args[:n], args[n:]
	}
	d.results = slices.Repeat([]int64{entryNotFound}, len(texts))
	var valid bool
	if d.ids, valid = parseStreamIDs(texts); !valid && targetExists {
		return errStreamID
	}
	return ""
}

// applyPolicy removes the references to the candidates, or excludes the candidates that have any.
func (d *deletion) applyPolicy(s stream) {
	if d.policy <= keepReferences {
		return
	}
	for g := range s.groups() {
		for i, id := range d.ids {
			switch {
			case d.results[i] != entryDeleted:
			case d.policy == deleteReferences:
				g.removePending(id)
			case !g.hasAcknowledged(id):
				d.results[i] = entryReferenced
			}
		}
	}
}

// run deletes the candidates and saves the stream. ifAbsent is the result for one that is not in the stream.
func (d *deletion) run(r *Record, s stream, ifAbsent int64) Reply {
	d.applyPolicy(s)
	h, before, reply := s.readHeader(), s.Len(entryTree), Reply{Kind: Array}
	for i, result := range d.results {
		if result == entryDeleted && !s.deleteEntry(d.ids[i], &h) {
			result = ifAbsent
		}
		reply.Add(IntReply(result))
	}
	if s.Len(entryTree) < before {
		s.writeHeader(h)
		r.saveStream(s, "xdel")
	} else {
		r.saveStreamState(s, "")
	}
	return reply
}

func xdelex(r *Record, args [][]byte, e *Env) Reply {
	s, ok := r.openStream(e)
	if !ok {
		return wrongType
	}
	var d deletion
	if failure := d.parse(args[1:], r.Live); failure != "" {
		return ErrorReply(failure)
	}
	s.MarkDraining()
	for i := range d.ids {
		d.results[i] = entryDeleted
	}
	return d.run(r, s, entryNotFound)
}

func xackdel(r *Record, args [][]byte, e *Env) Reply {
	s, ok := r.openStream(e)
	if !ok {
		return wrongType
	}
	var d deletion
	g, found := s.findGroup(args[1])
	if failure := d.parse(args[2:], found); failure != "" {
		return ErrorReply(failure)
	}
	s.MarkDraining()
	for i, id := range d.ids {
		if g.removePending(id) {
			d.results[i] = entryDeleted
		}
	}
	return d.run(r, s, entryDeleted)
}

// hasAcknowledged reports whether the group has read an ID, and the ID is not pending.
func (g *consumerGroup) hasAcknowledged(id streamID) bool {
	if g.delivered.before(id) {
		return false
	}
	_, pending := g.findPending(id)
	return !pending
}

// pendingBatch is the number of IDs that trimming reads from a group at a time.
const pendingBatch = 64

// inBatches iterates over ascending IDs from first on. read returns up to pendingBatch of them. The stream
// may change between two IDs.
func inBatches(first streamID, read func(first streamID) []streamID) iter.Seq[streamID] {
	return func(yield func(streamID) bool) {
		for more := true; more; {
			ids := read(first)
			for _, id := range ids {
				if !yield(id) {
					return
				}
				first, more = id.next()
			}
			more = more && len(ids) == pendingBatch
		}
	}
}

// nextPending returns a batch of the group's pending IDs, from first on.
func (g *consumerGroup) nextPending(first streamID) []streamID {
	return g.s.firstIDs(g.pendingPrefix(), first, pendingBatch)
}

// nextPending returns a batch of the IDs that are pending in any group, from first on.
func (s stream) nextPending(first streamID) (ids []streamID) {
	for g := range s.groups() {
		ids = append(ids, g.nextPending(first)...)
		slices.SortFunc(ids, streamID.compare)
		ids = slices.Compact(ids)
		ids = ids[:min(len(ids), pendingBatch)]
	}
	return ids
}

// removeReferences removes the oldest n entries from the pending entries of all groups.
func (s stream) removeReferences(n int) {
	first := s.firstEntryID()
	for g := range s.groups() {
		for id := range inBatches(first, g.nextPending) {
			if rank, _, found := s.Find(entryTree, id.key(nil)); rank >= n {
				break
			} else if found {
				g.removePending(id)
			}
		}
	}
}

// removeAcknowledged removes up to limit entries that all groups have acknowledged, from among the oldest n.
// It returns their number. It removes the runs between pending entries, and so does not read them.
func (s stream) removeAcknowledged(n, limit int) (removed int) {
	for g := range s.groups() {
		n = min(n, s.rankAfter(g.delivered))
	}
	kept := 0
	removeBefore := func(rank int) {
		if run := min(rank-kept, limit-removed); run > 0 {
			s.Remove(entryTree, kept, run)
			removed, n = removed+run, n-run
		}
	}
	for id := range inBatches(s.firstEntryID(), s.nextPending) {
		rank, _, found := s.Find(entryTree, id.key(nil))
		if rank >= n || removed == limit {
			break
		}
		if found {
			removeBefore(rank)
			kept++
		}
	}
	removeBefore(n)
	return removed
}
