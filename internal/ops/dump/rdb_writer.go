package dump

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
)

// RDB opcodes.
const (
	opRAMLRU     = 107  // Redis Enterprise
	opSlotNumber = 121  // Redis Enterprise
	opKeyMeta    = 0xf3 // Redis since 8.6
	opSlotImport = 0xf3 // Valkey since 9.0
	opSlotInfo   = 0xf4
	opFunction   = 0xf5
	opFunctionRC = 0xf6 // the release candidates of Redis 7.0
	opModuleAux  = 0xf7
	opIdle       = 0xf8
	opFrequency  = 0xf9
	opAux        = 0xfa
	opResize     = 0xfb
	opMillis     = 0xfc
	opSeconds    = 0xfd
	opSelect     = 0xfe
	opEnd        = 0xff
)

// jones is the polynomial of RDB's checksum. Redis does not complement the sum, as Go does.
var jones = crc64.MakeTable(0x95ac9329ac4bc9b5)

func checksum(sum uint64, p []byte) uint64 { return ^crc64.Update(^sum, jones, p) }

const bufferBytes = 256 << 10

// rdbWriter writes RDB version 9, which Redis reads since 5.0.
type rdbWriter struct {
	to  io.Writer
	sum uint64
	w   *bufio.Writer
	db  int
	b   []byte
}

// NewRDB returns a Writer for RDB. Redis can load the file provided that no key occurs twice. Each
// collection must state its Len.
func NewRDB(w io.Writer) Writer {
	d := &rdbWriter{to: w, db: -1}
	d.w = bufio.NewWriterSize(checksumWriter{d}, bufferBytes)
	b := append([]byte("REDIS0009"), opAux)
	b = appendString(appendString(b, "ctime"), strconv.FormatInt(time.Now().Unix(), 10))
	_, _ = d.w.Write(b) // errors are sticky
	return d
}

// checksumWriter updates the checksum with the bytes that an rdbWriter flushes.
type checksumWriter struct{ *rdbWriter }

func (s checksumWriter) Write(p []byte) (int, error) {
	s.sum = checksum(s.sum, p)
	return s.to.Write(p)
}

func (d *rdbWriter) Write(r *Record) error {
	b := d.b[:0]
	if r.DB != d.db {
		d.db = r.DB
		b = appendLength(append(b, opSelect), uint64(r.DB))
	}
	if r.Expiry > 0 {
		b = binary.LittleEndian.AppendUint64(append(b, opMillis), uint64(r.Expiry))
	}
	d.b = appendString(append(b, plainCodes[r.Type]), r.Key)
	if _, err := d.w.Write(d.b); err != nil {
		return err
	}
	if r.Type != kv.TypeString {
		return d.writeMembers(r)
	}
	d.writeLength(r.Size)
	_, err := io.CopyN(d.w, r.Value, r.Size)
	return err
}

// plainCodes has the type code of each type's plain encoding. Redis packs a small collection as it loads it.
var plainCodes = [...]byte{kv.TypeString: 0, kv.TypeList: 1, kv.TypeSet: 2, kv.TypeHash: 4, kv.TypeSortedSet: 5}

func (d *rdbWriter) writeLength(n int64) {
	d.b = appendLength(d.b[:0], uint64(n))
	_, _ = d.w.Write(d.b) // the next write returns the error
}

func (d *rdbWriter) writeMembers(r *Record) error {
	d.writeLength(r.Len)
	var written int64
	err := r.Members(func(m *Member) error {
		written++
		d.writeLength(int64(len(m.Name)))
		_, err := d.w.Write(m.Name)
		switch r.Type {
		case kv.TypeHash:
			d.writeLength(int64(len(m.Value)))
			_, err = d.w.Write(m.Value)
		case kv.TypeSortedSet:
			_, err = d.w.Write(binary.LittleEndian.AppendUint64(d.b[:0], math.Float64bits(m.Score)))
		}
		return err
	})
	if err == nil && written != r.Len {
		return fmt.Errorf("the key %.60q has %d members instead of %d", r.Key, written, r.Len)
	}
	return err
}

func (d *rdbWriter) Close() error {
	if err := d.w.WriteByte(opEnd); err != nil {
		return err
	}
	if err := d.w.Flush(); err != nil {
		return err
	}
	_, err := d.to.Write(binary.LittleEndian.AppendUint64(nil, d.sum))
	return err
}

func appendString[T string | []byte](b []byte, text T) []byte {
	return append(appendLength(b, uint64(len(text))), text...)
}

func appendLength(b []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(b, byte(n))
	case n < 1<<14:
		return append(b, 0x40|byte(n>>8), byte(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(b, 0x80), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, 0x81), n)
}
