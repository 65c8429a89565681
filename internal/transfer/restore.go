package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/distributedstorage/ds/internal/dump"
)

// content is what was found in a file.
type content struct {
	keys    int64
	last    int    // the highest database
	longest []byte // key
	largest int64  // value, in bytes
	of      []byte // its key
}

// Restore writes the keys of a file to a store. The whole file is read first: of one that is damaged, or
// that the store can't take, nothing is written.
func Restore(ctx context.Context, a Address, path string, replace bool, o Options) (keys int64, err error) {
	f, has, err := open(path, o)
	if err != nil {
		return 0, fmt.Errorf("%w. Nothing was restored", err)
	}
	defer f.Close()
	if err := fits(ctx, a, has, replace); err != nil {
		return 0, fmt.Errorf("%w. Nothing was restored", err)
	}
	l, err := newLoad(ctx, a)
	if err != nil {
		return 0, err
	}
	defer l.end()
	err = each(ctx, f, func(r *dump.Record) error {
		if keys++; keys%pageKeys == 0 {
			o.Progress(keys, has.keys)
		}
		return l.put(r, true)
	})
	if err == nil {
		err = l.settle()
	}
	if err != nil {
		return keys, fmt.Errorf("it broke off after some %d keys: %w. Run it again with --replace", keys, err)
	}
	return keys, nil
}

// Export writes the records of a file in another format. The file is read to its end first.
func Export(path string, to dump.Writer, o Options) error {
	f, _, err := open(path, o)
	if err != nil {
		return fmt.Errorf("%w. Nothing was written", err)
	}
	defer f.Close()
	if err := each(context.Background(), f, to.Write); err != nil {
		return err
	}
	return to.Close()
}

func each(ctx context.Context, f io.Reader, take func(*dump.Record) error) error {
	from, err := dump.Open(f)
	for err == nil {
		var r *dump.Record
		if r, err = from.Next(); err == nil {
			err = take(r)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// open reads a file to its end, and gives it from its beginning. "-" is standard input.
func open(path string, o Options) (f *os.File, has content, err error) {
	if path == "-" {
		path = "standard input"
		f, err = received(os.Stdin)
	} else {
		f, err = os.Open(path)
	}
	if err != nil {
		return nil, has, err
	}
	if has, err = look(f, o); err == nil {
		_, err = f.Seek(0, io.SeekStart)
	} else if errors.Is(err, syscall.EISDIR) {
		err = errors.New("it is a folder. Of Redis' append-only files, restore the one that ends in .base.rdb, then give the one that ends in .incr.aof to redis-cli --pipe")
	}
	if err != nil {
		_ = f.Close()
		return nil, has, fmt.Errorf("%s: %w", path, err)
	}
	return f, has, nil
}

// received copies a stream to a file, which can be read twice.
func received(from io.Reader) (*os.File, error) {
	s, err := newScratch("")
	if err != nil {
		return nil, err
	}
	if _, err = io.Copy(s, from); err == nil {
		_, err = s.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	return s.File, nil
}

// look reads a file to its end.
func look(f *os.File, o Options) (has content, err error) {
	from, err := dump.Open(f)
	if err != nil {
		return has, err
	}
	for {
		r, err := from.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return has, err
		}
		has.keys++
		has.last = max(has.last, r.DB)
		if len(r.Key) > len(has.longest) {
			has.longest = slices.Clone(r.Key)
		}
		if r.Size > has.largest {
			has.largest, has.of = r.Size, slices.Clone(r.Key)
		}
	}
	d, ok := from.(*dump.RDB)
	if !ok || len(d.Others) == 0 {
		return has, nil
	}
	var kinds []string
	for _, name := range slices.Sorted(maps.Keys(d.Others)) {
		kinds = append(kinds, fmt.Sprintf("%s: %d", name, d.Others[name]))
	}
	left := "it has keys that are no strings (" + strings.Join(kinds, ", ") + ")"
	if !o.StringsOnly {
		return has, errors.New(left + ": --strings-only leaves them out")
	}
	o.Note(left + ", which are left out")
	return has, nil
}

// fits asks the store whether it can take all of it.
func fits(ctx context.Context, a Address, has content, replace bool) error {
	c, err := dial(ctx, a)
	if err != nil {
		return err
	}
	defer c.close()
	if _, err := c.do("SELECT", strconv.Itoa(has.last)); refused(err) {
		return fmt.Errorf("the file has keys in database %d, which the store does not have (--databases): %w", has.last, err)
	} else if err != nil {
		return err
	}
	if _, err := c.do("EXISTS", string(has.longest)); err != nil {
		return fmt.Errorf("the file has the key %.60q…: %w", has.longest, err)
	}
	limit, err := c.do("CONFIG", "GET", "proto-max-bulk-len")
	if err != nil {
		return err
	}
	if len(limit) == 2 {
		if n, _ := strconv.ParseInt(string(limit[1]), 10, 64); has.largest > n {
			return fmt.Errorf("the value of %.60q has %d bytes, and the store takes %d (--max-value)", has.of, has.largest, n)
		}
	}
	if replace {
		return nil
	}
	return empty(ctx, a)
}

// empty is an error if the store has keys.
func empty(ctx context.Context, a Address) error {
	c, err := dial(ctx, a)
	if err != nil {
		return err
	}
	defer c.close()
	for db := 0; ; db++ {
		if _, err := c.do("SELECT", strconv.Itoa(db)); refused(err) && db > 0 {
			return nil
		} else if err != nil {
			return err
		}
		key, err := c.do("RANDOMKEY")
		if err != nil {
			return err
		}
		if len(key) > 0 && key[0] != nil {
			return fmt.Errorf("the store has keys already, such as %.60q in database %d. --replace overwrites those that come, too; FLUSHALL empties it first", key[0], db)
		}
	}
}
