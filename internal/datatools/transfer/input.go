package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/scratch"
	"github.com/distributedstorage/ds/internal/kv"
)

// input is a file of keys that can be read more than once.
type input struct {
	Options
	ahead int64 // milliseconds by which the clock that decides on expiry is ahead of this host's
	name  string
	file  *os.File
	start int64 // standard input may be a file that is partly read

	libraries [][]byte // that the options select; set by the first pass
}

// openInput opens a file, or standard input for "-". A pipe is first copied to a temporary file.
func openInput(ctx context.Context, path string, o Options) (*input, error) {
	if path == "-" {
		return adoptInput(ctx, "standard input", os.Stdin, o)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return adoptInput(ctx, path, f, o)
}

func adoptInput(ctx context.Context, name string, f *os.File, o Options) (*input, error) {
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() {
		start, _ := f.Seek(0, io.SeekCurrent)
		return &input{Options: o, name: name, file: f, start: start}, nil
	}
	defer f.Close()
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, fmt.Errorf("%s: it is a directory. For Redis' append-only files, restore the .base.rdb file, then feed the .incr.aof file to redis-cli --pipe", name)
	}
	s, err := scratch.New("")
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Now()) })()
	if _, err = io.Copy(s, contextReader{ctx, f}); err != nil {
		_ = s.Close()
		if ctx.Err() != nil {
			return nil, errInterrupted
		}
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &input{Options: o, name: name, file: s.File}, nil
}

func (in *input) close() { _ = in.file.Close() }

func (in *input) newReader() io.Reader { return io.NewSectionReader(in.file, in.start, 1<<62) }

// now returns the time in Unix milliseconds.
func (in *input) now() int64 { return time.Now().UnixMilli() + in.ahead }

// forEachRecord calls visit for every record that the options select, from the beginning of the input.
func (in *input) forEachRecord(ctx context.Context, visit func(*dump.Record) error) (dump.Skipped, error) {
	runtime.GC() // so that a large value of this pass can use the memory of the last one
	collections := map[string]int64{}
	skipped, libraries, err := forEachRecord(ctx, in.newReader(), func(r *dump.Record) error {
		if r.Type != kv.TypeString && in.StringsOnly {
			collections[dump.TypeName(r.Type)]++
			return nil
		} else if r.FieldsExpire {
			r.Len, r.Members = -1, in.dropExpiredFields(r.Key, r.Members)
		}
		return visit(r)
	})
	maps.Copy(collections, skipped.Keys)
	if skipped.Keys, in.libraries = collections, libraries; in.StringsOnly {
		skipped.Functions, in.libraries = int64(len(libraries)), nil
	}
	return skipped, err
}

// dropExpiredFields leaves out the fields of a hash that have expired.
func (in *input) dropExpiredFields(key []byte, fields dump.Members) dump.Members {
	return func(visit func(*dump.Member) error) error {
		return fields(func(m *dump.Member) error {
			switch {
			case in.looksLikeSeconds(m.Expiry):
				return fmt.Errorf("the field %.60q of the hash %.60q expires at %d, which looks like seconds: give milliseconds", m.Name, key, m.Expiry)
			case m.Expiry != 0 && m.Expiry <= in.now():
				return nil
			}
			return visit(m)
		})
	}
}

// contextReader fails once its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if c.ctx.Err() != nil {
		return 0, errInterrupted
	}
	return c.r.Read(p)
}

// forEachRecord calls visit for every record of a file. It succeeds only if the file is complete.
func forEachRecord(ctx context.Context, f io.Reader, visit func(*dump.Record) error) (_ dump.Skipped, libraries [][]byte, err error) {
	from, err := dump.Open(contextReader{ctx, f})
	for err == nil {
		var r *dump.Record
		if r, err = from.Next(); err == io.EOF {
			return from.Skipped(), from.Libraries(), nil
		} else if err == nil {
			err = visit(r)
		}
	}
	if ctx.Err() != nil {
		err = errInterrupted
	}
	return dump.Skipped{}, nil, err
}

// verify reads the whole input, calls visit for every record, and reports contents that the store does not
// support.
func (in *input) verify(ctx context.Context, visit func(*dump.Record) error) (dump.Skipped, error) {
	skipped, err := in.forEachRecord(ctx, visit)
	if errors.Is(err, errInterrupted) {
		return skipped, err
	} else if err != nil {
		return skipped, fmt.Errorf("%s: %w", in.name, err)
	}
	if len(skipped.Keys) > 0 {
		var kinds []string
		for _, name := range slices.Sorted(maps.Keys(skipped.Keys)) {
			kinds = append(kinds, fmt.Sprintf("%s: %d", name, skipped.Keys[name]))
		}
		others := "it has keys of types that the store does not support (" + strings.Join(kinds, ", ") + ")"
		if in.StringsOnly {
			others = "it has keys that are not strings (" + strings.Join(kinds, ", ") + ")"
		} else if !in.SkipUnsupported {
			return skipped, fmt.Errorf("%s: %s: --skip-unsupported skips them", in.name, others)
		}
		in.Note(others + ", which are skipped")
	}
	if skipped.Functions > 0 {
		in.Note(fmt.Sprintf("it has function libraries (%d), which are skipped", skipped.Functions))
	}
	if skipped.ModuleData > 0 {
		in.Note(fmt.Sprintf("it has auxiliary module data (%d), which is skipped", skipped.ModuleData))
	}
	return skipped, nil
}

// Export writes the records of a file in another format. It verifies the whole file first.
func Export(ctx context.Context, path string, to dump.Writer, o Options) error {
	in, err := openInput(ctx, path, o)
	if err == nil {
		defer in.close()
		_, err = in.verify(ctx, func(r *dump.Record) error {
			if r.Type == kv.TypeString {
				return nil
			}
			return r.Members(func(*dump.Member) error { return nil })
		})
	}
	if err != nil {
		return fmt.Errorf("%w. Nothing was written", err)
	}
	for i := 0; i < len(in.libraries) && err == nil; i++ {
		err = to.WriteLibrary(in.libraries[i])
	}
	if err == nil {
		_, err = in.forEachRecord(ctx, to.Write)
	}
	if err == nil {
		err = to.Close()
	}
	if err != nil {
		return fmt.Errorf("%w. The output is incomplete", err)
	}
	return nil
}
