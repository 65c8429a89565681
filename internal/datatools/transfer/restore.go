package transfer

import (
	"context"
	"fmt"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv"
)

// Restored is the outcome of a restore.
type Restored struct {
	Keys      int64 `json:"keys"`    // written, and not expired at that time
	Expired   int64 `json:"expired"` // in the file, but past their expiry, or without members
	Evicted   int64 `json:"evicted"` // by the store meanwhile because of maxmemory, whether from the file or not
	Libraries int64 `json:"functions,omitempty"`
	Indexes   int64 `json:"indexes,omitempty"` // search indexes that were added or replaced
	dump.Skipped

	Kept         int64      `json:"kept,omitempty"`          // not written, because the store has them
	DeletedLater int64      `json:"deleted-later,omitempty"` // not written, because of Policy.FindSurvivor
	Unmerged     int64      `json:"unmerged,omitempty"`      // kept collections that may lack members
	UnmergedKeys []Unmerged `json:"unmerged-keys,omitempty"` // those with the largest shortfall

	// After a dry run, the counts say what a restore would do.
	DryRun   bool  `json:"dry-run,omitempty"`
	Existing int64 `json:"existing,omitempty"` // keys of the store that would be overwritten, or deleted as expired
}

// restoration is the state of one restore.
type restoration struct {
	Options
	Policy
	to              Address
	in              *input
	ledger          *ledger
	archiver        archiverWait
	batch           dump.Limit // of a command that adds members
	stringLimits    respclient.StringLimits
	content         fileStats
	memory          memoryStats // before the first write
	evicts          bool        // the store must evict keys to make room
	countsEvictions bool        // maxmemory is set, and the user may read INFO
	sent            int64       // the most records that an attempt has sent
	inFlight        int         // bytes; see awaitWindow
	libraries       [][]byte    // that remain to be loaded
	result          Restored

	reservesKey bool              // the file has command.IndexesKey, and the store reserves it
	indexes     []indexDefinition // that remain to be written
}

// Restore is RestoreFrom for a file.
func Restore(ctx context.Context, a Address, path string, replace bool, o Options) (Restored, error) {
	from, err := OpenFile(ctx, path, o.Filter)
	if err != nil {
		return Restored{}, fmt.Errorf("%w. Nothing was restored", err)
	}
	defer from.Close()
	var p Policy
	if replace {
		p.Mode = ReplaceExisting
	}
	return RestoreFrom(ctx, a, from, p, o)
}

// RestoreFrom writes the keys of a source to a store. It reads the whole source first, and writes nothing if
// that is damaged or exceeds a limit of the store.
func RestoreFrom(ctx context.Context, a Address, from Source, p Policy, o Options) (Restored, error) {
	r := &restoration{Options: o.withWindow(), to: a, in: &input{Options: o, source: from}, Policy: p, ledger: new(ledger)}
	r.archiver = archiverWait{ctx: ctx, to: a, countFreeBytes: o.CountFreeBytes, limit: maxArchiverWait}
	if err := r.check(ctx); err != nil {
		return Restored{}, fmt.Errorf("%w. Nothing was restored", err)
	}
	if o.DryRun {
		r.ledger.report(&r.result)
		r.result.Keys, r.result.Expired = r.content.live, r.content.expired
		r.result.DryRun, r.result.Libraries = true, int64(len(r.libraries))
		r.result.Indexes = int64(len(r.indexes))
		return r.result, nil
	}
	if err := r.announce(ctx, resp.RestoreName); err != nil {
		return Restored{}, fmt.Errorf("%w. Nothing was restored", err)
	}
	if err := r.withConn(ctx, r.loadLibraries); err != nil {
		return Restored{}, fmt.Errorf("%w. No key was restored", err)
	}
	if err := withRetries(ctx, a, o, "restore", func() error { return r.write(ctx) }); err != nil {
		return Restored{}, fmt.Errorf("the restore is incomplete, with at most %d of %d keys written: %w. %s", r.sent, r.content.records, err, r.adviseRetry())
	}
	if len(r.indexes) > 0 {
		if err := r.withConn(ctx, r.writeIndexes); err != nil {
			return Restored{}, fmt.Errorf("all keys were restored, but %w", err)
		}
	}
	if err := r.announce(ctx, resp.RestoredName); err != nil {
		return Restored{}, fmt.Errorf("all keys were restored, but a new store does not serve them yet: %w. %s",
			err, r.adviseRetry())
	}
	if r.in.droppedPairs && !r.SkipUnsupported {
		o.omit("the streams lack the IDs of their idempotent producers (IDMP), because the store has no XCFGSET: a repeated message is added again")
	}
	r.ledger.report(&r.result)
	if r.countsEvictions {
		if err := r.withConn(ctx, func(c *respclient.Conn) error { return r.countEvictions(ctx, c) }); err != nil {
			o.omit(fmt.Sprintf("all keys were written, but the number of evictions is unknown: %v", err))
		}
	}
	return r.result, nil
}

// announce tells a new store of the beginning or the end of the restore, so that it serves no part of the keys. It
// ignores an error reply: a new store refuses the writes too of a user who may not name a connection.
func (r *restoration) announce(ctx context.Context, name string) error {
	return r.withConn(ctx, func(c *respclient.Conn) error {
		_, err := c.Ask("CLIENT", "SETNAME", name)
		return err
	})
}

// withConn calls f with a connection, and again with a new one after a failover.
func (r *restoration) withConn(ctx context.Context, f func(*respclient.Conn) error) error {
	return withRetries(ctx, r.to, r.Options, "check", func() error {
		c, err := dial(ctx, r.to)
		if err != nil {
			return err
		}
		defer c.Close()
		return f(c)
	})
}

// check verifies the file and compares it with the store's limits.
func (r *restoration) check(ctx context.Context) (err error) {
	if err := r.withConn(ctx, r.readClock); err != nil {
		return err
	}
	if err := r.withConn(ctx, r.readStringLimits); err != nil {
		return err
	}
	if r.SkipUnsupported {
		if err := r.withConn(ctx, r.skipMissingModules); err != nil {
			return err
		}
	}
	inspect := func(record *dump.Record) error { return r.inspectRecord(ctx, record) }
	if r.result.Skipped, err = r.in.verify(ctx, inspect); err != nil {
		return err
	}
	r.content.latest = nil
	if len(r.indexes) > 0 {
		if err := r.withConn(ctx, r.selectIndexes); err != nil {
			return err
		}
	}
	if !r.SkipLibraries {
		if err := r.withConn(ctx, r.selectLibraries); err != nil {
			return err
		}
	}
	return r.withConn(ctx, func(c *respclient.Conn) error { return r.checkLimits(ctx, c) })
}

// readClock learns the store's time, which decides when a key expires.
func (r *restoration) readClock(c *respclient.Conn) error {
	offset, _, err := c.MeasureClock()
	r.in.ahead = offset.Milliseconds()
	return err
}

func (r *restoration) readStringLimits(c *respclient.Conn) (err error) {
	r.stringLimits, err = c.ReadStringLimits()
	return err
}

// isFlatString reports whether a record is written with one SET. A longer string is loaded like a collection.
func (r *restoration) isFlatString(record *dump.Record) bool {
	return record.Type == kv.TypeString && !r.stringLimits.NeedsParts(record.Size)
}

func (r *restoration) hasExpired(record *dump.Record) bool {
	return record.Expiry > 0 && record.Expiry <= r.in.now()
}

// forEachTarget visits the records to restore with their numbers, each in the database that receives it.
func (r *restoration) forEachTarget(ctx context.Context, visit func(number int64, record *dump.Record) error) error {
	number := int64(-1)
	var target dump.Record
	_, err := r.in.forEachRecord(ctx, func(record *dump.Record) error {
		if r.restoresAsIndexes(record) {
			return nil
		}
		number++
		if r.Mode == KeepExisting && r.content.superseded.has(number) {
			return nil
		}
		if r.Omits != nil && r.Omits(record.Key) {
			return nil
		}
		target = *record
		if r.ToDB != nil {
			target.DB = *r.ToDB
		}
		return visit(number, &target)
	})
	return err
}

// write is one attempt to send the records, stage by stage. A restore that only creates keys does not repeat
// an acknowledged write, because workers may have emptied that queue since. Any other starts over.
func (r *restoration) write(ctx context.Context) error {
	if !r.createsOnly() {
		r.ledger = new(ledger)
	}
	l, err := newLoader(ctx, r.to)
	if err != nil {
		return err
	}
	defer l.close()
	collections := &collectionLoader{restoration: r, ctx: ctx, lanes: l, buffer: staging.NewBuffer(kv.TypeSet)}
	defer collections.close()
	collections.buffer.LimitMemory(r.WindowBytes)
	var sent int64
	for current := range dump.Stages {
		if !r.content.hasStage[current] {
			continue
		}
		err := r.forEachTarget(ctx, func(number int64, record *dump.Record) error {
			if r.content.findStage(number, record.Type) != current {
				return nil
			}
			sent++
			if sent%pageKeys == 0 {
				r.Progress(sent, r.content.records)
			}
			r.sent = max(r.sent, sent)
			isDue := r.ledger.begin(number)
			switch {
			case !isDue:
				return nil
			case r.hasExpired(record):
				return r.dropExpired(l, newEntry(number, record), record)
			case r.isFlatString(record):
				return r.putString(l, newEntry(number, record), record)
			default:
				return collections.put(newEntry(number, record), record)
			}
		})
		if err != nil {
			return err
		}
		if err := l.drain(); err != nil {
			return err
		}
	}
	return nil
}

// dropExpired handles a record that has expired, or has no members.
func (r *restoration) dropExpired(l loader, e entry, record *dump.Record) error {
	r.ledger.settle(e, outcomeExpired)
	if err := r.awaitWindow(l, len(record.Key)); err != nil {
		return err
	}
	switch {
	case !r.deletesExpired():
		return nil
	case r.isFlatString(record): // a user who restores only strings needs no DEL
		return l.laneFor(record).SendSet(record)
	default:
		return l.putCollection(record, nil)
	}
}

func (r *restoration) putString(l loader, e entry, record *dump.Record) error {
	if err := r.awaitWindow(l, len(record.Key)+int(record.Size)); err != nil {
		return err
	}
	if !r.createsOnly() {
		r.ledger.settle(e, outcomeWritten)
		return l.laneFor(record).SendSet(record)
	}
	return l.laneFor(record).SendSetNX(record, func(created bool) {
		if created {
			r.ledger.settle(e, outcomeWritten)
		} else {
			r.ledger.settle(e, outcomeKept)
		}
	})
}
