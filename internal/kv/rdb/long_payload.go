package rdb

import (
	"encoding/binary"
	"errors"
	"iter"
)

// A string or a Bloom filter that is mostly zero can be much longer than its payload. This file encodes such values
// with no more memory than the payload needs.

// ErrPayloadTooLarge means that a payload exceeds its limit although it is compressed.
var ErrPayloadTooLarge = errors.New("the payload exceeds its limit")

// boundedMemory is a Spill with a limit.
type boundedMemory struct {
	memory
	limit int64
	pace  Pace
}

func (m *boundedMemory) Write(p []byte) (int, error) {
	if int64(len(m.memory)+len(p)) > m.limit {
		return 0, ErrPayloadTooLarge
	}
	m.pace(len(p))
	return m.memory.Write(p)
}

// EncodeLongString returns the payload of a string, of at most limit bytes. The parts are all of its bytes, in order.
func EncodeLongString(size int, parts iter.Seq2[int, []byte], limit int64, pace Pace) ([]byte, error) {
	return encodeBounded(typeString, limit, pace, func(e *encoder) error {
		packed := &lzfWriter{out: encoder{to: e.spill}}
		for _, part := range parts {
			err := packed.write(part)
			if err != nil {
				return err
			}
		}
		return e.encodePacked(packed, uint64(size))
	})
}

func encodeBounded(code byte, limit int64, pace Pace, encodeValue func(*encoder) error) ([]byte, error) {
	payload := &boundedMemory{limit: limit, pace: pace}
	e := &encoder{to: payload, spill: &boundedMemory{limit: limit, pace: pace}, b: []byte{code}}
	err := encodeValue(e)
	if err != nil {
		return nil, err
	}
	e.b = binary.LittleEndian.AppendUint16(e.b, uint16(versionOf(code)))
	e.b = binary.LittleEndian.AppendUint64(e.b, checksum(e.sum, e.b))
	err = e.flush()
	return payload.memory, err
}
