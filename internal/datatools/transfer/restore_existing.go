package transfer

import (
	"context"
	"fmt"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// This file compares the source's keys with those of the store, before the first write.

const existingAdvice = "--missing restores only the keys that the store lacks, and --to-db uses another database. " +
	"--replace overwrites keys, which loses their later writes"

// checkExisting fails if the restore would overwrite keys without permission. A dry run counts them.
func (r *restoration) checkExisting(ctx context.Context, c *respclient.Conn) error {
	switch {
	case r.Mode == KeepExisting:
		return r.settleExisting(ctx, c)
	case r.Mode == RefuseExisting && !r.isPartial():
		return checkEmpty(c)
	case r.Mode == ReplaceExisting && !r.DryRun:
		return nil
	}
	r.result.Existing = 0
	return r.forEachKeyBatch(ctx, func(db int, keys []sourceKey) error {
		p := new(respclient.Pipeline).Select(db)
		for _, k := range keys {
			p.Add("EXISTS", k.key)
		}
		replies, err := c.CallAll(p)
		if err != nil {
			return err
		}
		for i, k := range keys {
			if replies[1+i].N == 0 || !r.touches(k) {
				continue
			}
			if r.Mode == RefuseExisting {
				return fmt.Errorf("the store already has selected keys, such as %.60q in database %d. %s", k.key, db, existingAdvice)
			}
			r.result.Existing++
		}
		return nil
	})
}

// checkEmpty fails if the store has keys.
func checkEmpty(c *respclient.Conn) error {
	databases, err := countDatabases(c)
	if err != nil {
		return err
	}
	db, key, err := c.FindAnyKey(databases)
	if db >= 0 {
		return fmt.Errorf("the store has keys already, such as %.60q in database %d. %s", key, db, existingAdvice)
	}
	return err
}

// settleExisting takes the keys that the store has out of the restore. They need no room, and one that a
// client deletes during the restore stays deleted.
func (r *restoration) settleExisting(ctx context.Context, c *respclient.Conn) error {
	r.ledger = new(ledger)
	r.content.live, r.content.expired, r.content.bytes = 0, 0, 0
	return r.forEachKeyBatch(ctx, func(db int, keys []sourceKey) error {
		p := new(respclient.Pipeline).Select(db)
		for _, k := range keys {
			p.Add("EXISTS", k.key)
			if dump.ShapeOf(k.kind) != dump.Whole {
				p.Add(dump.CommandsOf(k.kind).Length, k.key)
			}
		}
		replies, err := c.Do(p)
		if err != nil {
			return err
		}
		for _, reply := range replies {
			if reply.IsError() && !reply.HasCode("WRONGTYPE") {
				return c.RefusalError("to look for existing keys", reply)
			}
		}
		next := 1
		for _, k := range keys {
			exists, shortfall := replies[next].N > 0, int64(0)
			next++
			if dump.ShapeOf(k.kind) != dump.Whole {
				shortfall = max(0, k.members-replies[next].N)
				next++
			}
			if exists {
				r.skipKey(k, outcomeKept, shortfall)
			} else if err := r.planAbsent(k); err != nil {
				return err
			}
		}
		return nil
	})
}

// planAbsent decides whether a key that the store lacks is restored.
func (r *restoration) planAbsent(k sourceKey) error {
	survivor, err := r.findSurvivor(k)
	if err != nil {
		return err
	}
	if survivor != nil {
		r.skipKey(k, outcomeDeletedLater, k.members)
	} else {
		r.content.addSize(k.recordSize)
	}
	return nil
}

// findSurvivor returns a key as it was at the end of the accident, or nil if it was gone or that is unknown.
func (r *restoration) findSurvivor(k sourceKey) (*dump.Record, error) {
	switch {
	case r.FindSurvivor == nil:
		return nil, nil
	case r.ToDB != nil:
		return r.FindSurvivor(r.content.lastDB, k.key)
	}
	return r.FindSurvivor(k.db, k.key)
}

// skipKey takes a key out of the restore. The length of a queue does not show whether it has lost jobs, and
// neither does its absence: workers may have emptied one that was deleted and created again.
func (r *restoration) skipKey(k sourceKey, o outcome, shortfall int64) {
	isQueue := chooseStage(k.kind) == dump.StageQueues
	hasShrunk := o == outcomeKept && shortfall > 0
	isOtherKey := o == outcomeKept && r.ToDB != nil // than the one that may have survived
	isUnmerged := (isQueue || hasShrunk) && (isOtherKey || !r.survivedWhole(k))
	r.ledger.skip(k.entry, o, isUnmerged, shortfall)
}

// survivedWhole reports whether a collection is known to have had all members of the source at the end of the
// accident. It allows for new members at one end.
func (r *restoration) survivedWhole(k sourceKey) bool {
	head, count := r.digestSurvivor(k, 0)
	if count < k.members {
		return false
	}
	if head == k.digest {
		return true
	}
	tail, _ := r.digestSurvivor(k, count-k.members)
	return tail == k.digest
}

// digestSurvivor returns the digest of k.members members of a survivor from an index on, and the number of
// all its members. That is -1 if there is no readable survivor, which only causes a warning.
func (r *restoration) digestSurvivor(k sourceKey, from int64) (digest uint64, count int64) {
	survivor, err := r.findSurvivor(k)
	if err != nil || survivor == nil || survivor.Type != k.kind {
		return 0, -1
	}
	err = survivor.Members(func(m *dump.Member) error {
		if !countsAsMember(k.kind, m) {
			return nil
		}
		if from <= count && count < from+k.members {
			digest += hashMember(m)
		}
		count++
		return nil
	})
	if err != nil {
		return 0, -1
	}
	return digest, count
}

// sourceKey is a record without its value.
type sourceKey struct {
	entry
	recordSize
}

// touches reports whether the restore writes or deletes a key.
func (r *restoration) touches(k sourceKey) bool { return k.live || r.deletesExpired() }

// forEachKeyBatch visits the selected keys, a page of one database at a time.
func (r *restoration) forEachKeyBatch(ctx context.Context, visit func(db int, keys []sourceKey) error) error {
	batches := map[int][]sourceKey{} // by database
	err := r.forEachTarget(ctx, func(number int64, record *dump.Record) error {
		size, err := r.measureRecord(record)
		if err != nil {
			return err
		}
		keys := append(batches[record.DB], sourceKey{newEntry(number, record), size})
		batches[record.DB] = keys
		if len(keys) < pageKeys {
			return nil
		}
		delete(batches, record.DB)
		return visit(record.DB, keys)
	})
	for db, keys := range batches {
		if err == nil {
			err = visit(db, keys)
		}
	}
	return err
}
