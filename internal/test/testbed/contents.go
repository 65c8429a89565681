package testbed

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/payload"
)

// Contents reads the final state of a stopped store from the servers' data directories. The result includes
// the given keys (by database) even if no replica has a record of them. It returns an error if two replicas
// of a partition differ in any record, tombstone, value or digest, or if a server holds a partition that is
// not assigned to it.
func (s *Processes) Contents(keys map[int][]string) (check.Final, error) {
	volumes := make([]*valuelog.Store, len(s.Servers))
	for i, p := range s.Servers {
		v, err := valuelog.Open(p.Dir, valuelog.Options{})
		if err != nil {
			return nil, err
		}
		defer v.Close()
		volumes[i] = v
	}
	places := latestPlacement(volumes)
	final := check.Final{}
	for p := range kv.Partition(kv.Partitions) {
		if err := compareReplicas(volumes, places, p, final); err != nil {
			return nil, fmt.Errorf("partition %d: %w", p, err)
		}
	}
	for db, list := range keys {
		for _, key := range list {
			if name := load.Name(db, key); len(final[name].Replicas) == 0 {
				final[name] = absentKey(places, db, key)
			}
		}
	}
	return final, nil
}

// absentKey returns the state of a key that no replica has a record of.
func absentKey(places *placement.Places, db int, key string) (k check.Key) {
	p := kv.HashKey(kv.DB(db), []byte(key)).Partition()
	for i := range placement.MaxServers {
		if places.Copy(p, placement.Server(i)) >= 0 {
			k.Replicas = append(k.Replicas, check.Replica{Server: i, Known: true, Kind: kv.None.String()})
		}
	}
	return k
}

// latestPlacement returns the newest replica placement that any server has stored.
func latestPlacement(volumes []*valuelog.Store) *placement.Places {
	latest := placement.NewLayout(placement.New(Servers, Replicas-1, placement.MaxDatabases))
	for _, v := range volumes {
		if l := new(placement.Layout); l.Decode(v.Layout()) && latest.Version.Less(l.Version) {
			latest = l
		}
	}
	return &latest.Places
}

// partition is one server's replica of a partition.
type partition struct {
	heads  []byte // encoded Scan entries
	values []byte // values of the live records, in the same order
}

func compareReplicas(volumes []*valuelog.Store, places *placement.Places, p kv.Partition, final check.Final) error {
	var first *partition
	for i, v := range volumes {
		held, err := readPartition(v, p, i, final)
		switch {
		case err != nil:
			return fmt.Errorf("server %d: %w", i, err)
		case places.Copy(p, placement.Server(i)) < 0 && len(held.heads) > 0:
			return fmt.Errorf("server %d holds records of a partition that is not assigned to it", i)
		case places.Copy(p, placement.Server(i)) < 0:
		case first == nil:
			first = held
		case !bytes.Equal(first.heads, held.heads):
			return fmt.Errorf("the records of server %d differ from those of the other replica", i)
		case !bytes.Equal(first.values, held.values):
			return fmt.Errorf("the values of server %d differ from those of the other replica", i)
		}
	}
	return nil
}

const maxScanBytes = 64 << 20 // bytes per Scan; more than any test writes

// readPartition reads a partition's records and values, and adds them to final.
func readPartition(v *valuelog.Store, p kv.Partition, server int, final check.Final) (*partition, error) {
	page, _, _ := v.Scan(p, kv.Cursor{Hash: p.First()}, nil, maxScanBytes)
	held := &partition{heads: page}
	sum := digest.Digest{}
	for rest := page; len(rest) > 0; {
		var e wire.Entry
		var ok bool
		if rest, ok = wire.NextEntry(rest, &e); !ok {
			return nil, fmt.Errorf("the scan result is truncated")
		}
		sum.Add(e.DB, kv.HashKey(e.DB, e.Key), e.Head)
		var value []byte
		if e.Head.Kind == kv.Live {
			var status wire.Status
			if _, value, _, status = v.Read(e.DB, e.Key, nil); status != wire.StatusOK {
				return nil, fmt.Errorf("key %q reads with status %d", e.Key, status)
			}
		}
		held.values = append(held.values, value...)
		addReplica(final, server, &e, value)
	}
	if sum != v.Digest(p) {
		return nil, fmt.Errorf("the digest does not match the records")
	}
	return held, nil
}

func addReplica(final check.Final, server int, e *wire.Entry, value []byte) {
	name := load.Name(int(e.DB), string(e.Key))
	k := final[name]
	c := check.Replica{
		Server: server, Known: true, Version: e.Head.Version.String(), Kind: e.Head.Kind.String(),
		Checksum: fmt.Sprintf("%016x", e.Head.Checksum),
	}
	if e.Head.Kind == kv.Live {
		c.Value = payload.Read(string(value))
	}
	k.Replicas = append(k.Replicas, c)
	final[name] = k
}
