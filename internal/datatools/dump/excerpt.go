package dump

import (
	"bufio"
	"encoding/gob"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"

	"github.com/distributedstorage/ds/internal/kv"
)

// An excerpt is a temporary copy of some records of a file. Unlike RDB and JSON Lines, it can hold all that
// any Reader returns, without buffering a value. It is zstd of these values in gob:
//
//	excerpt  MayRepeatKeys | record | record | … | an excerptItem with End
//	record   an excerptItem | the raw bytes of a string, or excerptMembers up to one with End
type excerptItem struct {
	DB                int
	Key               []byte
	Type              kv.Type
	Expiry, Size, Len int64
	FieldsExpire      bool

	End     bool
	Skipped Skipped
}

type excerptMember struct {
	Member Member
	// NegativeZero keeps the sign of a score, because gob omits any zero.
	NegativeZero bool
	End          bool
}

// WriteExcerpt reads a file to its end, and writes the selected records, without function libraries.
func WriteExcerpt(w io.Writer, from Reader, selects func(db int, key []byte) (bool, error)) error {
	out, err := Compress(".zst", w)
	if err != nil {
		return err
	}
	encoder := gob.NewEncoder(out)
	if err := encoder.Encode(MayRepeatKeys(from)); err != nil {
		return err
	}
	buf := make([]byte, bufferBytes)
	for {
		r, err := from.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		selected, err := selects(r.DB, r.Key)
		if selected {
			err = encodeRecord(encoder, r)
		}
		if selected && err == nil && r.Type == kv.TypeString {
			// The struct hides the encoder's ReadFrom, which would end a block for each value.
			_, err = io.CopyBuffer(struct{ io.Writer }{out}, io.LimitReader(r.Value, r.Size), buf)
		}
		if err != nil {
			return err
		}
	}
	if err := encoder.Encode(excerptItem{End: true, Skipped: from.Skipped()}); err != nil {
		return err
	}
	return out.Close()
}

// encodeRecord writes all of a record but the value of a string.
func encodeRecord(encoder *gob.Encoder, r *Record) error {
	err := encoder.Encode(excerptItem{
		DB: r.DB, Key: r.Key, Type: r.Type, Expiry: r.Expiry, Size: r.Size, Len: r.Len, FieldsExpire: r.FieldsExpire,
	})
	if err != nil || r.Type == kv.TypeString {
		return err
	}
	err = r.Members(func(m *Member) error {
		return encoder.Encode(excerptMember{Member: *m, NegativeZero: m.Score == 0 && math.Signbit(m.Score)})
	})
	if err != nil {
		return err
	}
	return encoder.Encode(excerptMember{End: true})
}

// OpenExcerpt returns a Reader for the output of WriteExcerpt.
func OpenExcerpt(r io.Reader) (Reader, error) {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	in := bufio.NewReader(z) // gob does not read ahead in an io.ByteReader
	e := &excerptReader{decoder: gob.NewDecoder(in), value: io.LimitedReader{R: in}}
	return e, e.decoder.Decode(&e.repeatsKeys)
}

// excerptReader implements Reader.
type excerptReader struct {
	decoder     *gob.Decoder
	repeatsKeys bool
	skipped     Skipped
	value       io.LimitedReader // the unread rest of a string
	hasMembers  bool             // a collection has not been read to its end
}

func (e *excerptReader) Next() (*Record, error) {
	if _, err := io.Copy(io.Discard, &e.value); err != nil {
		return nil, err
	}
	if err := e.visitMembers(func(*Member) error { return nil }); err != nil {
		return nil, err
	}
	var item excerptItem
	if err := e.decoder.Decode(&item); err != nil {
		return nil, err
	}
	if item.End {
		e.skipped = item.Skipped
		return nil, io.EOF
	}
	r := &Record{DB: item.DB, Key: item.Key, Type: item.Type, Expiry: item.Expiry}
	if r.Type == kv.TypeString {
		e.value.N = item.Size
		r.Size, r.Value = item.Size, &e.value
	} else {
		e.hasMembers = true
		r.Len, r.FieldsExpire, r.Members = item.Len, item.FieldsExpire, e.visitMembers
	}
	return r, nil
}

func (e *excerptReader) visitMembers(visit func(*Member) error) error {
	for e.hasMembers {
		var m excerptMember
		if err := e.decoder.Decode(&m); err != nil {
			return err
		}
		if m.NegativeZero {
			m.Member.Score = math.Copysign(0, -1)
		}
		if m.End {
			e.hasMembers = false
		} else if err := visit(&m.Member); err != nil {
			return err
		}
	}
	return nil
}

func (e *excerptReader) Skipped() Skipped    { return e.skipped }
func (e *excerptReader) Libraries() [][]byte { return nil }
