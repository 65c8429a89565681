package archive

import (
	"bytes"
	"fmt"
	"io"
	"strconv"

	"github.com/distributedstorage/ds/internal/coord/follow"
	roles "github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
)

// apply moves a standby to a point in one batch: see package follow. The point's image has the records since from,
// or all records if from has no Mark. The connection must have claimed the store, and is unusable after an error.
func (s *site) apply(p *Point, from place) error {
	if from.Segment == 0 {
		from.Mark, from.Sum, from.Flushed, from.Toward = Mark{}, nil, nil, 0
	}
	if reached := max(from.Segment, from.Toward); p.Segment < reached {
		return fmt.Errorf("the standby has records of segment %d, so it can't move to segment %d", reached, p.Segment)
	}
	actions, err := follow.Prepare(&p.cut, s.Visible, from.Flushed)
	if err != nil {
		return err
	}
	next := p.image.scan(0, kv.Pages, nil)
	if from.Segment == 0 {
		next = markRenewalsDamaged(next)
	}
	first, err := next()
	if err != nil {
		return err
	}
	from.Epoch = max(from.Epoch, follow.Epoch(p.header.Last))
	to := from
	to.moveTo(p.header, follow.ListFlushes(&p.cut))
	if s.Role == roles.AtPoint && len(actions) == 0 && first == nil && p.libraries == nil {
		return s.setRole(roles.AtPoint, to) // no reader need wait
	}

	from.Toward = p.Segment
	if err := s.setRole(roles.Applying, from); err != nil {
		return err
	}
	if err := s.prepareBatch(p, &from); err != nil {
		return fmt.Errorf("preparing the standby for the restore point %s: %w", p.Mark, err)
	}
	if err := s.sendRecords(p, first, next); err != nil {
		return fmt.Errorf("applying the restore point %s: %w", p.Mark, err)
	}
	return s.setRole(roles.AtPoint, to)
}

// prepareBatch sends all changes of an open batch other than its records.
func (s *site) prepareBatch(p *Point, from *place) error {
	// The numbers of the databases are final only now, because an earlier SWAPDB may have been in progress.
	actions, err := follow.Prepare(&p.cut, s.Visible, from.Flushed)
	if err != nil {
		return err
	}
	for i := range actions {
		if _, err := s.Call(encodeAction(&actions[i])...); err != nil {
			return err
		}
	}
	if p.libraries == nil && from.Segment != 0 {
		return nil
	}
	words := []string{"DS", "LIBRARIES"}
	for _, source := range p.libraries {
		words = append(words, string(source))
	}
	_, err = s.Call(words...)
	return err
}

// sendRecords sends a record and those that follow it in a pipeline, and waits for all replies.
func (s *site) sendRecords(p *Point, r *record, next cursor) (err error) {
	for r != nil {
		if err := s.sendRecord(p, r); err != nil {
			return err
		}
		if r, err = next(); err != nil {
			return err
		}
	}
	return s.Wait()
}

func (s *site) sendRecord(p *Point, r *record) error {
	action, needed := follow.ForRecord(&p.cut, &r.Record)
	switch {
	case !needed:
		return r.skipValue()
	case action.Kind != step.ApplySet:
		if err := r.skipValue(); err != nil {
			return err
		}
		return s.Send(new(respclient.Pipeline).Add(encodeAction(&action)...))
	}
	var value io.Reader = bytes.NewReader(r.value)
	if r.stream != nil {
		value = r.stream
	}
	return s.SendWithValue(encodeAction(&action), value, int64(r.Head.Length))
}

// encodeAction returns the words of DS APPLY, except the value of a step.ApplySet.
func encodeAction(a *follow.Action) []string {
	db, n := strconv.Itoa(int(a.DB)), strconv.FormatInt(a.N, 10)
	switch a.Kind {
	case step.ApplySet:
		return appendHead([]string{"DS", "APPLY", "SET", db, string(a.Key)}, a)
	case step.ApplyDelete:
		return []string{"DS", "APPLY", "DELETE", db, string(a.Key)}
	case step.ApplyRenew:
		return appendHead([]string{"DS", "APPLY", "RENEW", db, string(a.Key)}, a)
	case step.ApplyLost:
		return appendHead([]string{"DS", "APPLY", "LOST", db, string(a.Key)}, a)
	case step.ApplyFlush:
		return []string{"DS", "APPLY", "FLUSH", db}
	case step.ApplySwap:
		return []string{"DS", "APPLY", "SWAP", db, n}
	}
	return []string{"DS", "APPLY", "CLEAR", n}
}

func appendHead(words []string, a *follow.Action) []string {
	return append(words, strconv.Itoa(int(a.Type)), strconv.FormatInt(a.Expiry, 10), strconv.FormatInt(a.WallOffset, 10),
		strconv.FormatUint(a.Checksum, 10))
}
