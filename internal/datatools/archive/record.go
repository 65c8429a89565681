package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

const (
	tagCut = 'c'
	// headBytes is the length of a record without its key and value.
	headBytes = 5 + kv.VersionSize + 8 + 8 + 4 + 4
	// largeBytes is the length above which a value is streamed.
	largeBytes = 2 << 20
)

// record is a record with its value.
type record struct {
	changes.Record
	value  []byte
	stream io.Reader // has the value instead, unless it is nil
}

// compareKey orders records by database and key.
func (r *record) compareKey(db kv.DB, key []byte) int {
	if r.DB != db {
		return cmp.Compare(r.DB, db)
	}
	return bytes.Compare(r.Key, key)
}

// compare orders records by database and key. A renewal precedes the whole record of its key.
func (r *record) compare(o *record) int {
	order := r.compareKey(o.DB, o.Key)
	switch {
	case order != 0 || r.Renewal == o.Renewal:
		return order
	case r.Renewal:
		return -1
	}
	return 1
}

func (r *record) hasValue() bool { return !r.Damaged && !r.Renewal }

// dropValue leaves the head of a record, which hides the earlier versions.
func (r *record) dropValue() error {
	r.Damaged = r.Head.Length > 0 && !r.Renewal // the encoding of a head without its value
	return r.skipValue()
}

// replaces reports whether r counts instead of another record of its key.
func (r *record) replaces(o *record) bool {
	order := r.Head.Compare(o.Head)
	return order > 0 || order == 0 && o.Damaged && !r.Damaged
}

func (r *record) encodedBytes() int64 { return int64(headBytes + len(r.Key) + r.ValueBytes()) }

func (r *record) write(w *bufio.Writer) error {
	h := &r.Head
	b := le.AppendUint16(append(w.AvailableBuffer(), r.Tag(), byte(h.Kind), byte(h.Type)), uint16(r.DB))
	b = le.AppendUint64(le.AppendUint64(h.Version.Append(b), uint64(h.Expiry)), h.Checksum)
	b = le.AppendUint32(le.AppendUint32(b, h.Length), uint32(len(r.Key)))
	if _, err := w.Write(append(b, r.Key...)); err != nil {
		return err
	}
	if r.stream != nil {
		_, err := io.Copy(w, r.stream)
		return err
	}
	_, err := w.Write(r.value)
	return err
}

var errMalformed = fmt.Errorf("%w: its body is malformed", ErrDamaged)

// readHead reads a record up to its value.
func (r *record) readHead(in *bufio.Reader) error {
	b, err := in.Peek(headBytes)
	if err != nil {
		return err
	}
	r.DB = kv.DB(le.Uint16(b[3:]))
	r.Head = kv.Head{
		Kind: kv.Kind(b[1]), Type: kv.Type(b[2]), Version: kv.DecodeVersion(b[5:]),
		Expiry: int64(le.Uint64(b[15:])), Checksum: le.Uint64(b[23:]), Length: le.Uint32(b[31:]),
	}
	keyBytes := le.Uint32(b[35:])
	if !r.SetTag(b[0]) || keyBytes > kv.MaxKey {
		return errMalformed
	}
	if err := r.checkType(); err != nil {
		return err
	}
	_, _ = in.Discard(headBytes)
	r.Key = slices.Grow(r.Key[:0], int(keyBytes))[:keyBytes]
	_, err = io.ReadFull(in, r.Key)
	return err
}

// checkType fails for a record that this release can't interpret. Servers accept more types than that.
func (r *record) checkType() error {
	if !r.Head.Valid() || r.Head.Type >= kv.Types {
		return fmt.Errorf("%w: it has a record of kind %d and type %d", ErrTooNew, r.Head.Kind, r.Head.Type)
	}
	return nil
}

var errChecksum = errors.New("the checksum of a record is wrong")

// readValue reads and verifies the value. A large one is left to r.stream, which fails at its end if the
// checksum is wrong.
func (r *record) readValue(in io.Reader) error {
	h, n := &r.Head, r.ValueBytes()
	if r.stream = nil; n > largeBytes {
		r.stream = &checkedValue{io.LimitReader(in, int64(n)), kv.NewChecksum(h.Kind, h.Expiry), h.Checksum}
		return nil
	}
	r.value = slices.Grow(r.value[:0], n)[:n]
	_, err := io.ReadFull(in, r.value)
	if err == nil && r.hasValue() && h.Kind == kv.Live && kv.Checksum(h.Kind, h.Expiry, r.value) != h.Checksum {
		return errChecksum
	}
	return err
}

// cloneValue returns the value in memory of its own.
func (r *record) cloneValue() ([]byte, error) {
	if r.stream == nil {
		return bytes.Clone(r.value), nil
	}
	value := make([]byte, r.ValueBytes())
	_, err := io.ReadFull(r.stream, value)
	return value, err
}

type checkedValue struct {
	in   io.Reader
	hash hash.Hash64
	want uint64
}

func (v *checkedValue) Read(p []byte) (int, error) {
	n, err := v.in.Read(p)
	if _, _ = v.hash.Write(p[:n]); err == io.EOF && v.hash.Sum64() != v.want {
		err = errChecksum
	}
	return n, err
}
