package replica

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// handleVerify checks the next values of a partition on disk for the scrub, and responds with the records
// whose value is corrupt or unreadable. One request covers scanBytes of entries, which is about a hundred
// values.
//
// f.Sequence is the store's LSN when the request arrived. A record written since then starts no disk read: Apply has
// just checked a new value, and a key that clients keep overwriting would otherwise delay the response forever.
// An edit keeps its base, so the read from before it still counts.
//
// The response waits until the records are synced. Otherwise a power loss could bring back the corrupt
// predecessor of a repaired value after the router has dropped another replica.
func (s *Session) handleVerify(f *wire.Frame, out *Responses) error {
	if err := checkPartition(f.Partition); err != nil {
		return err
	}
	reply := wire.Frame{Type: wire.VerifyReply, RequestID: f.RequestID}
	s.page, reply.More, _ = s.r.store.Scan(f.Partition, kv.Cursor{DB: f.DB, Hash: f.Hash, Key: f.Key}, s.page[:0], scanBytes)
	var next kv.Cursor
	var newest LSN
	var e wire.Entry
	for rest, ok := wire.NextEntry(s.page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
		if reply.Limit >= min(max(f.Limit, 1), maxPage) {
			reply.More = true
			break
		}
		next.Advance(e.DB, kv.HashKey(e.DB, e.Key), e.Key)
		_, lsn := s.r.store.Head(e.DB, e.Key)
		if newest = max(newest, lsn); e.Head.Length == 0 {
			continue
		}
		from, isWrittenSince := &s.fetch, lsn > LSN(f.Sequence)
		if isWrittenSince {
			from = &Fetch{values: slices.Clip(s.fetch.values)} // a read that is added to it never runs
		}
		status := s.r.store.Verify(e.DB, e.Key, from)
		if isWrittenSince && status == StatusDeferred {
			continue
		}
		reply.Count++
		reply.Limit += e.Head.Length
		if status == wire.StatusCorrupt || status == wire.StatusFailed {
			reply.Value = wire.AppendEntry(reply.Value, &e)
		}
	}
	if s.fetch.missing > 0 {
		s.deferRequest(f)
		return nil
	}
	reply.DB, reply.Hash, reply.Key = next.DB, next.Hash, next.Key
	s.reply = reply
	s.addResponse(out, newest)
	return nil
}
