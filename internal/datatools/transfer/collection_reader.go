package transfer

import (
	"io"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
)

// This file is the part of snapshotReader that reads the members of snapshots.

const (
	// maxGroupCost limits the memory for a group, and the time for which it occupies the router.
	maxGroupCost = 8 << 20
	// maxBufferedCost is the cost above which a snapshot is read alone, and not held in memory.
	maxBufferedCost = maxGroupCost / 2
)

// readSnapshots adds snapshots to the spool, and drops them. They must be sorted by cost. It calls between
// after each group, and after each slice of a snapshot that is read alone.
func (r *snapshotReader) readSnapshots(rest []*snapshot, between func() error) (err error) {
	for len(rest) > 0 && err == nil {
		n, cost := 1, rest[0].cost
		for ; n < min(len(rest), pageKeys) && rest[n].cost <= maxBufferedCost && cost+rest[n].cost <= maxGroupCost; n++ {
			cost += rest[n].cost
		}
		if n == 1 {
			err = r.readAlone(rest[0], between)
		} else if err = r.readGroup(rest[:n]); err == nil {
			err = between()
		}
		if err == nil {
			err = r.drop(rest[:n])
		}
		rest = rest[n:]
	}
	return err
}

// readGroup reads snapshots in as many round trips as the largest has slices. It keeps the slices of each in
// memory until the last one arrives.
func (r *snapshotReader) readGroup(group []*snapshot) error {
	snapshots, earlier := make([]*respclient.Snapshot, len(group)), make([]dump.MemberList, len(group))
	for i, s := range group {
		snapshots[i] = s.Snapshot
	}
	refusals, err := r.client.ReadSnapshots(snapshots, nil, func(i int, slice dump.Members, last bool) error {
		if !last {
			return slice(earlier[i].Add)
		}
		record := group[i].Record
		record.Members = func(visit func(*dump.Member) error) error {
			if err := earlier[i].Members(visit); err != nil {
				return err
			}
			return slice(visit)
		}
		return r.put(&record, group[i].fromScan)
	})
	for i := 0; i < len(group) && err == nil; i++ {
		err = r.skipIfDamaged(&group[i].Record, refusals[i])
	}
	return err
}

// readAlone writes each slice of a snapshot to the spool as it arrives.
func (r *snapshotReader) readAlone(s *snapshot, between func() error) error {
	record := s.Record
	if record.Type == kv.TypeString {
		return r.skipIfDamaged(&record, r.client.ReadStringSnapshot(s.Snapshot, between, func(value io.Reader) error {
			record.Value = value
			return r.put(&record, s.fromScan)
		}))
	}
	record.Members = func(visit func(*dump.Member) error) error { return r.client.ReadSnapshot(s.Snapshot, between, visit) }
	return r.skipIfDamaged(&record, r.putOrPad(record, s.fromScan))
}
