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

	"github.com/distributedstorage/ds/internal/ops/dump"
)

// Options are those of a backup, restore or export.
type Options struct {
	Fast        bool                  // it does not rest after each page
	StringsOnly bool                  // keys of other types are left out, where they would be an error
	Progress    func(done, all int64) // is told after each page how many keys were read, and there are
	Note        func(text string)     // is told what a person wants to know meanwhile
}

// reading reads all keys of a store while clients write.
//
// What it has read is of one moment once nothing has changed since (settle). The store tells of each
// change no later than any answer that shows it. So it does not matter when a key was read.
type reading struct {
	Options
	*spool
	read *conn
	told *changes
	used []bool // databases in which a key was seen
	db   int    // that was selected
	done int64
}

func begin(ctx context.Context, a Address, o Options, s *spool) (*reading, error) {
	r := &reading{Options: o, spool: s}
	var err error
	if r.read, err = dial(ctx, a); err != nil {
		return nil, err
	}
	if err = r.prepare(); err == nil {
		r.told, err = listen(ctx, a)
	}
	if err != nil {
		r.read.close()
		return nil, err
	}
	return r, nil
}

// prepare finds out what the store has.
func (r *reading) prepare() error {
	if _, err := r.read.do("DS", "HELP"); replied(err, "ERR unknown command") {
		// The SCAN of a Redis may name a key twice, and no Redis starts on a dump that has it twice.
		return errors.New("this is another store, such as a Redis, which makes its dumps itself: redis-cli --rdb FILE")
	} else if err != nil && !replied(err, "NOPERM") {
		return err
	}
	for {
		_, err := r.read.do("SELECT", strconv.Itoa(len(r.used)))
		if replied(err, noSuchDatabase) && len(r.used) > 0 {
			return r.choose(0)
		} else if err != nil {
			return err
		}
		r.used = append(r.used, false)
		r.db = len(r.used) - 1
	}
}

func (r *reading) end() {
	r.read.close()
	r.told.end()
}

func (r *reading) choose(db int) error {
	if r.db == db {
		return nil
	}
	r.db = db
	_, err := r.read.do("SELECT", strconv.Itoa(db))
	return err
}

// pageKeys is how many keys are read at a time, and pageBytes is how long their names may be together.
const (
	pageKeys  = 500
	pageBytes = 64 << 10
)

// first returns how many keys to read next.
func first(keys [][]byte) (n int) {
	for bytes := 0; n < min(len(keys), pageKeys) && bytes < pageBytes; n++ {
		bytes += len(keys[n])
	}
	return n
}

// pass reads every key that is there all the time, and most of the others.
func (r *reading) pass(ctx context.Context) error {
	all, err := r.total()
	for db := 0; db < len(r.used) && err == nil; db++ {
		for cursor := "0"; err == nil; {
			began := time.Now()
			if cursor, err = r.page(db, cursor); err != nil {
				return err
			}
			if all > 0 {
				all = max(all, r.done)
			}
			r.Progress(r.done, all)
			if cursor == "0" {
				break
			}
			if r.told.crowded() {
				if _, err = r.round(); err != nil {
					return err
				}
			}
			took := time.Since(began)
			if r.Fast {
				took = 0
			}
			err = rest(ctx, took)
		}
	}
	return err
}

func rest(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// total is how many keys there are, more or less.
func (r *reading) total() (n int64, err error) {
	info, err := r.read.do("INFO", "keyspace")
	if replied(err, "NOPERM") {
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

func (r *reading) page(db int, cursor string) (next string, err error) {
	if err := r.choose(db); err != nil {
		return "", err
	}
	list, err := r.read.do("SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
	if err != nil {
		return "", err
	}
	if len(list) > 1 {
		r.used[db] = true
	}
	return string(list[0]), r.fetch(db, list[1:], true)
}

// fetch reads keys, and gives them to the spool.
func (r *reading) fetch(db int, keys [][]byte, pass bool) error {
	if err := r.choose(db); err != nil {
		return err
	}
	for len(keys) > 0 {
		n := first(keys)
		for _, key := range keys[:n] {
			r.read.send("PEXPIRETIME", string(key))
			r.read.send("GET", string(key))
		}
		if err := r.read.flush(); err != nil {
			return err
		}
		for _, key := range keys[:n] {
			if err := r.take(&dump.Record{DB: db, Key: key}, pass); err != nil {
				return err
			}
		}
		keys = keys[n:]
	}
	return nil
}

// take reads the answers about a key.
func (r *reading) take(rec *dump.Record, pass bool) error {
	expiry, err := r.read.head()
	if err != nil {
		return keyed(rec, err)
	}
	rec.Expiry = max(0, expiry.n)
	value, err := r.read.head()
	if err != nil {
		return keyed(rec, err)
	}
	if value.n < 0 {
		return r.gone(rec.DB, rec.Key)
	}
	if pass {
		r.done++
	}
	rec.Size, rec.Value = value.n, io.LimitReader(r.read.r, value.n)
	if err = r.put(rec, pass); err == nil {
		_, err = r.read.r.Discard(2)
	}
	if r.read.broken != nil && err != nil {
		return lost{r.read.broken}
	}
	return err
}

// keyed says which key could not be read.
func keyed(r *dump.Record, err error) error {
	if refused(err) {
		return fmt.Errorf("%q in database %d can't be read: %w", r.Key, r.DB, err)
	}
	return err
}

// round reads again what has changed, and reports whether there was something.
func (r *reading) round() (changed bool, err error) {
	keys, err := r.told.take()
	for rest := keys; err == nil && len(rest) > 0; {
		n := first(rest)
		err = r.again(rest[:n])
		rest = rest[n:]
	}
	return len(keys) > 0, err
}

// again reads keys in each database that has one of them, or had.
func (r *reading) again(keys [][]byte) error {
	if err := r.discover(keys); err != nil {
		return err
	}
	for db, used := range r.used {
		if !used {
			continue
		}
		if err := r.fetch(db, keys, false); err != nil {
			return err
		}
	}
	return nil
}

// discover finds out which databases have one of the keys now, and had none before.
func (r *reading) discover(keys [][]byte) error {
	words := []string{"EXISTS"}
	for _, key := range keys {
		words = append(words, string(key))
	}
	for db, used := range r.used {
		if !used {
			r.read.send("SELECT", strconv.Itoa(db))
			r.read.send(words...)
			r.db = db
		}
	}
	if err := r.read.flush(); err != nil {
		return err
	}
	for db, used := range r.used {
		if used {
			continue
		}
		if _, err := r.read.head(); err != nil {
			return err
		}
		found, err := r.read.head()
		if err != nil {
			return err
		}
		r.used[db] = found.n > 0
	}
	return nil
}

// ErrRestless means that no moment was found at which all keys had been read.
var ErrRestless = errors.New("clients write faster than keys can be read again: try again when they write less")

// settle reads again what has changed, until nothing has: then all that was read is of one moment. If the
// rounds get no shorter by themselves, clients' writes wait meanwhile. It returns for how long.
func (r *reading) settle() (held time.Duration, err error) {
	last, holds := time.Duration(math.MaxInt64), false
	var until time.Time
	var denied error // of CLIENT PAUSE
	for range 20 {
		began := time.Now()
		changed, err := r.round()
		if !changed || err != nil {
			return held, err
		}
		took := time.Since(began)
		if holds = holds || took > last/4*3; holds && denied == nil {
			// A pause ends by itself. CLIENT UNPAUSE would also end that of somebody else.
			pause := min(max(took, 5*time.Millisecond), time.Second)
			_, err := r.read.do("CLIENT", "PAUSE", strconv.FormatInt(pause.Milliseconds(), 10), "WRITE")
			if replied(err, "NOPERM") {
				denied = err
				continue
			} else if err != nil {
				return held, err
			}
			end := time.Now().Add(pause)
			held += min(pause, max(0, end.Sub(until)))
			until = end
		}
		last = took
	}
	if denied != nil {
		return held, fmt.Errorf("clients keep writing, and the backup may not pause them: %w", denied)
	}
	return held, ErrRestless
}
