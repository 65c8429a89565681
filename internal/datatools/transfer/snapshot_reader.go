package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
)

// Options configures a backup, restore or export.
type Options struct {
	Fast            bool // do not pause after each page
	StringsOnly     bool // skip all keys that are not strings
	SetApart        bool // an incomplete backup gets IncompleteSuffix, even if its name is free
	SkipUnsupported bool // skip the values of modules, and libraries that the store refuses, instead of failing

	Progress func(done, all int64) // called after each page with the keys done and the total
	Note     func(text string)     // called with messages for the user
}

// snapshotReader reads all keys of a store while clients write.
//
// The keys read form a point-in-time snapshot once a round finds no changes (see rereadUntilStable). The
// store sends each invalidation no later than any reply that shows the change, so it does not matter when a
// key was read.
type snapshotReader struct {
	Options
	*spool
	client  *conn
	changes *changeTracker
	used    []bool // databases in which a key was seen
	db      int    // currently selected
	done    int64
	total   int64 // estimate; 0 = unknown
	pause   writePause
	damaged map[keyName]string // the keys that are left out, and why

	pinned      map[keyName]*snapshot // collections whose members have not been read yet
	granted     int                   // how many the store allowed when it last refused one
	usesReserve bool                  // see reservePinned
	readingTime time.Duration         // that this round has spent on the members of excess snapshots
	member      dump.Member           // reused
	word        []byte                // reused

	skipsLibraries bool // the store has no functions, or the user may not read them
}

func newSnapshotReader(ctx context.Context, a Address, o Options, s *spool) (*snapshotReader, error) {
	r := &snapshotReader{Options: o, spool: s, damaged: map[keyName]string{}, pinned: map[keyName]*snapshot{}, granted: math.MaxInt}
	var err error
	if r.client, err = dial(ctx, a); err != nil {
		return nil, err
	}
	if err = r.prepare(); err == nil {
		r.changes, err = trackChanges(ctx, a)
	}
	if err != nil {
		r.client.close()
		return nil, err
	}
	return r, nil
}

// prepare checks that the peer is a DistributedStorage, and counts its databases.
func (r *snapshotReader) prepare() error {
	if _, err := r.client.do("DS", "HELP"); hasErrorPrefix(err, "ERR unknown command") {
		// Redis' SCAN may return a key twice, and Redis refuses to load a dump with duplicate keys.
		return errors.New("the server is not a DistributedStorage router: to back up a Redis, use redis-cli --rdb FILE")
	} else if err != nil && !hasErrorPrefix(err, "NOPERM") {
		return err
	}
	for {
		_, err := r.client.do("SELECT", strconv.Itoa(len(r.used)))
		if hasErrorPrefix(err, noSuchDatabase) && len(r.used) > 0 {
			return r.selectDB(0)
		} else if err != nil {
			return err
		}
		r.used = append(r.used, false)
		r.db = len(r.used) - 1
	}
}

func (r *snapshotReader) disconnect() {
	r.client.close()
	r.changes.stopTracking()
}

func (r *snapshotReader) selectDB(db int) error {
	if r.db == db {
		return nil
	}
	r.db = db
	_, err := r.client.do("SELECT", strconv.Itoa(db))
	return err
}

// pageKeys and pageBytes limit the number of keys in one batch and the total length of their names.
const (
	pageKeys  = 500
	pageBytes = 64 << 10
)

// batchSize returns how many keys to read next.
func batchSize(keys [][]byte) (n int) {
	for bytes := 0; n < min(len(keys), pageKeys) && bytes < pageBytes; n++ {
		bytes += len(keys[n])
	}
	return n
}

// scanAll reads every key that exists throughout the scan, and most of the others.
func (r *snapshotReader) scanAll(ctx context.Context) (err error) {
	r.total, err = r.estimateKeys()
	for db := 0; db < len(r.used) && err == nil; db++ {
		for cursor := "0"; err == nil; {
			began := time.Now()
			if cursor, err = r.scanPage(db, cursor); err != nil {
				return err
			}
			if r.reportProgress(); cursor == "0" {
				break
			}
			if r.changes.needsDrain() {
				keys, err := r.changes.drain()
				if err == nil {
					err = r.rereadKeys(keys)
				}
				if err != nil {
					return err
				}
			}
			err = r.throttle(ctx, began)
		}
	}
	return err
}

func (r *snapshotReader) reportProgress() {
	if r.total > 0 {
		r.total = max(r.total, r.done)
	}
	r.Progress(r.done, r.total)
}

// throttle pauses for as long as the work since began took, unless the backup is fast.
func (r *snapshotReader) throttle(ctx context.Context, began time.Time) error {
	if r.Fast {
		return ctx.Err()
	}
	return sleep(ctx, time.Since(began))
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// estimateKeys returns the approximate number of keys.
func (r *snapshotReader) estimateKeys() (n int64, err error) {
	info, err := r.client.do("INFO", "keyspace")
	if hasErrorPrefix(err, "NOPERM") {
		return 0, nil // only the progress bar needs it
	} else if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(slices.Concat(info...))) {
		var db, keys int64
		if _, err := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); err == nil {
			n += keys
		}
	}
	return n, nil
}

func (r *snapshotReader) scanPage(db int, cursor string) (next string, err error) {
	if err := r.selectDB(db); err != nil {
		return "", err
	}
	list, err := r.client.do("SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
	if err != nil {
		return "", err
	}
	if len(list) > 1 {
		r.used[db] = true
	}
	// A pinned key has been reread, and is reread again if it changes.
	keys := slices.DeleteFunc(list[1:], func(key []byte) bool { return r.isPinned(db, key) })
	return string(list[0]), r.fetch(db, keys, true)
}

// fetch reads keys and adds them to the spool.
func (r *snapshotReader) fetch(db int, keys [][]byte, fromScan bool) error {
	if err := r.selectDB(db); err != nil {
		return err
	}
	for len(keys) > 0 {
		n := batchSize(keys)
		for _, key := range keys[:n] {
			r.client.send("PEXPIRETIME", string(key))
			r.client.send("GET", string(key))
		}
		if err := r.client.flush(); err != nil {
			return err
		}
		var collections [][]byte
		for _, key := range keys[:n] {
			if !fromScan { // only a reread replaces what skipIfDamaged has put into the spool
				delete(r.damaged, keyName{db, string(key)})
			}
			rec := &dump.Record{DB: db, Key: key}
			if err := r.readRecord(rec, fromScan); hasErrorPrefix(err, "WRONGTYPE") {
				collections = append(collections, key)
			} else if err = r.skipIfDamaged(rec, err); err != nil {
				return err
			}
		}
		if err := r.unpin(db, keys[:n]); err != nil {
			return err
		}
		if err := r.pin(db, collections, fromScan); err != nil {
			return err
		}
		keys = keys[n:]
	}
	return nil
}

// readRecord reads the replies to PEXPIRETIME and GET for one key, and adds the result to the spool.
func (r *snapshotReader) readRecord(rec *dump.Record, fromScan bool) error {
	expiry, err := r.client.readHeader()
	if isErrorReply(err) {
		if _, valueErr := r.client.readStrings(nil); valueErr != nil && !isErrorReply(valueErr) {
			return valueErr
		}
	}
	if err != nil {
		return err
	}
	rec.Expiry = max(0, expiry.n)
	value, err := r.client.readHeader()
	if err != nil {
		return err
	}
	if value.n < 0 {
		return r.putDeleted(rec.DB, rec.Key)
	}
	if fromScan {
		r.done++
	}
	rec.Size, rec.Value = value.n, io.LimitReader(r.client.r, value.n)
	if err = r.put(rec, fromScan); err == nil {
		_, err = r.client.r.Discard(2)
	}
	if r.client.broken != nil && err != nil {
		return connLostError{r.client.broken}
	}
	return err
}
