package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// Options configures a backup, restore or export.
type Options struct {
	Fast            bool        // do not pause after each page
	StringsOnly     bool        // skip all keys that are not strings
	SetApart        bool        // an incomplete backup gets IncompleteSuffix, even if its name is free
	SkipUnsupported bool        // skip the values of modules, and libraries that the store refuses, instead of failing
	DryRun          bool        // a restore ends after its checks
	Filter          dump.Filter // of a restore or export

	WindowBytes int                   // limits the memory for the writes that a restore has in progress; 0 = see withWindow
	Omits       func(key []byte) bool // unless nil, selects keys that a restore or replay does not write

	// CountFreeBytes, unless it is nil, returns the free memory of a container that a restore may share with the store.
	CountFreeBytes func() int64

	Progress  func(done, all int64) // called after each page with the keys done and the total
	Verifying func(read int64)      // unless nil, called with the progress of the first pass over a source
	Loading   func(done, all int64) // unless nil, called with the members of a large collection that is restored
	Note      func(text string)     // called with messages for the user
	Omission  func(text string)     // called with what is left out, although no option asks for that; nil = Note

	LoadingString func(done, all int64) // like Loading, with the bytes of a long string

	defersIndexNote bool // the caller names the indexes that are left behind, because commands may still drop them
}

func (o Options) omit(text string) {
	if o.Omission == nil {
		o.Note(text)
		return
	}
	o.Omission(text)
}

// snapshotReader reads all keys of a store while clients write.
//
// The keys read form a point-in-time snapshot once a round finds no changes (see rereadUntilStable). The
// store sends each invalidation no later than any reply that shows the change, so it does not matter when a
// key was read.
type snapshotReader struct {
	Options
	*spool
	client  *respclient.Conn
	tracker *respclient.Conn // receives the invalidations, also while client waits for the spool
	used    []bool           // databases in which a key was seen
	db      int              // currently selected, or unknownDB
	done    int64
	total   int64 // estimate; 0 = unknown
	pause   writePause
	damaged map[keyName]string // the keys that are left out, and why

	pinned      map[keyName]*snapshot // collections whose members have not been read yet
	longStrings map[keyName]error     // strings that are pinned like collections, with the refusal of GET
	granted     int                   // how many the store allowed when it last refused one
	usesReserve bool                  // see reservePinned
	readingTime time.Duration         // that this round has spent on the members of excess snapshots

	skipsLibraries bool // the store has no functions, or the user may not read them
}

const unknownDB = -1

func newSnapshotReader(ctx context.Context, a Address, o Options, s *spool) (*snapshotReader, error) {
	r := &snapshotReader{Options: o, spool: s, damaged: map[keyName]string{}, pinned: map[keyName]*snapshot{}, granted: math.MaxInt}
	r.longStrings = map[keyName]error{}
	var err error
	if r.client, err = dial(ctx, a); err != nil {
		return nil, err
	}
	if r.tracker, err = dial(ctx, a); err != nil {
		r.client.Close()
		return nil, err
	}
	return r, nil
}

// prepare checks that the peer is a DistributedStorage, counts its databases, and tracks all changes.
func (r *snapshotReader) prepare() error {
	if _, err := r.client.Call("DS", "HELP"); hasErrorPrefix(err, "ERR unknown command") {
		// Redis' SCAN may return a key twice, and Redis refuses to load a dump with duplicate keys.
		return errors.New("the server is not a DistributedStorage router: to back up a Redis, use redis-cli --rdb FILE")
	} else if err != nil && !hasErrorPrefix(err, "NOPERM") {
		return err
	}
	databases, err := countDatabases(r.client)
	if err = cmp.Or(err, r.tracker.Hello.Err()); err != nil { // invalidation messages need RESP3
		return err
	}
	r.used, r.db = make([]bool, databases), unknownDB
	_, err = r.tracker.Call("CLIENT", "TRACKING", "ON", "BCAST")
	return err
}

func (r *snapshotReader) disconnect() {
	r.client.Close()
	r.tracker.Close()
}

func (r *snapshotReader) selectDB(db int) error {
	if r.db == db {
		return nil
	}
	r.db = db
	_, err := r.client.Call("SELECT", strconv.Itoa(db))
	return err
}

// pageKeys and pageBytes limit the number of keys in one batch and the total length of their names.
const (
	pageKeys  = 500
	pageBytes = 64 << 10
)

// batchSize returns how many keys to read next.
func batchSize(keys []string) (n int) {
	for bytes := 0; n < min(len(keys), pageKeys) && bytes < pageBytes; n++ {
		bytes += len(keys[n])
	}
	return n
}

// scanAll reads every key that exists throughout the scan, and most of the others.
func (r *snapshotReader) scanAll(ctx context.Context) (err error) {
	info, err := r.client.ReadInfo("keyspace")
	r.total, _ = info.CountKeys()
	for db := 0; db < len(r.used) && err == nil; db++ {
		err = r.fetchReservedKey(db)
		for cursor := "0"; err == nil; {
			began := time.Now()
			if cursor, err = r.scanPage(db, cursor); err != nil {
				return err
			}
			if r.reportProgress(); cursor == "0" {
				break
			}
			if names, bytes := r.tracker.Changes.Size(); names > 100_000 || bytes > 16<<20 {
				keys, err := r.drainChanges()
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

// fetchReservedKey reads command.IndexesKey, which SCAN omits. That needs no permission beyond those for other keys.
func (r *snapshotReader) fetchReservedKey(db int) error {
	if err := r.selectDB(db); err != nil {
		return err
	}
	const absent = -2
	expiry, err := r.client.Ask("PEXPIRETIME", command.IndexesKey)
	isDenied := expiry.HasCode("NOPERM") // the user has only some of the keys
	if err != nil || isDenied || expiry.N == absent {
		return err
	}
	r.used[db] = true
	return r.fetch(db, []string{command.IndexesKey}, false)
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
	return respclient.Sleep(ctx, time.Since(began))
}

func (r *snapshotReader) scanPage(db int, cursor string) (next string, err error) {
	if err := r.selectDB(db); err != nil {
		return "", err
	}
	page, err := r.client.Call("SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
	if err != nil {
		return "", err
	}
	next, keys, err := r.client.ParseScan(page)
	if len(keys) == 0 {
		return next, err
	}
	r.used[db] = true
	// A pinned key has been reread, and is reread again if it changes.
	keys = slices.DeleteFunc(keys, func(key string) bool { return r.pinned[keyName{db, key}] != nil })
	return next, r.fetch(db, keys, true)
}

// fetch reads keys and adds them to the spool.
func (r *snapshotReader) fetch(db int, keys []string, fromScan bool) error {
	if err := r.selectDB(db); err != nil {
		return err
	}
	for len(keys) > 0 {
		n := batchSize(keys)
		collections, err := r.readStrings(db, keys[:n], fromScan)
		if err != nil {
			return err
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

// readStrings streams the strings among the keys into the spool. It returns the keys of collections, and of the strings
// that are too long for GET.
func (r *snapshotReader) readStrings(db int, all []string, fromScan bool) (collections []string, err error) {
	var p respclient.Pipeline
	var keys []string
	for _, key := range all {
		if r.longStrings[keyName{db, key}] != nil {
			collections = append(collections, key)
		} else {
			keys = append(keys, key)
			p.Add("PEXPIRETIME", key).Add("GET", key)
		}
		if !fromScan { // only a reread replaces what skipIfDamaged has put into the spool
			delete(r.damaged, keyName{db, key})
		}
	}
	var expiry respcodec.Reply
	err = r.client.Stream(&p, func(i int, in *respcodec.Reader) error {
		header, err := in.ReadHeader()
		if i%2 == 0 || err != nil {
			expiry = header
			return err
		}
		value := &io.LimitedReader{R: in, N: header.N}
		rec := &dump.Record{DB: db, Key: []byte(keys[i/2]), Expiry: max(0, expiry.N), Size: header.N, Value: value}
		switch refusal := cmp.Or(expiry.Err(), header.Err()); {
		case hasErrorPrefix(refusal, "WRONGTYPE"):
			collections = append(collections, keys[i/2])
		case respclient.ExceedsBudget(header):
			r.longStrings[keyName{db, keys[i/2]}] = refusal
			collections = append(collections, keys[i/2])
		case refusal != nil:
			err = r.skipIfDamaged(rec, refusal)
		case header.IsNull():
			err = r.putDeleted(db, rec.Key)
		default:
			if err = r.put(rec, fromScan); fromScan {
				r.done++
			}
		}
		if err == nil && header.Kind == '$' {
			_, err = in.Discard(int(value.N) + len("\r\n"))
		}
		return err
	})
	return collections, err
}
