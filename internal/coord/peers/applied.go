package peers

import "github.com/distributedstorage/ds/internal/kv/wire"

// unsyncedFill is a server's acknowledgement of a refill's page, sent before the page was synced.
type unsyncedFill struct {
	requestID uint64
	sequence  uint64
}

// RecordSequence advances Applied by a response. A server that returns with a lower sequence counts as rolled
// back, and none of its replicas is authoritative then.
//
// An unsynced page of a refill counts only once a synced digest covers it. Until then its replica is dirty,
// and a power loss that takes the page must not discredit the server's other replicas.
func (s *Server) RecordSequence(f *wire.Frame) {
	switch {
	case f.Type == wire.ApplyReply && wire.WriteFailed(f.Code): // sent before any sync
	case f.Type == wire.FillReply && f.NoSync:
		s.unsyncedFills = append(s.unsyncedFills, unsyncedFill{f.RequestID, f.Sequence})
	case f.Type == wire.ApplyReply, f.Type == wire.FillReply, f.Type == wire.ProbeReply:
		s.AdvanceApplied(f.Sequence)
	case f.Type == wire.DigestReply && !f.NoSync:
		for len(s.unsyncedFills) > 0 && s.unsyncedFills[0].requestID < f.RequestID {
			s.AdvanceApplied(s.unsyncedFills[0].sequence)
			s.unsyncedFills = s.unsyncedFills[1:]
		}
	}
}
