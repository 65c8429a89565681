package status

import "encoding/binary"

// Loss describes the losses of data that the operator has not acknowledged. It is the reply to DS LOSS.
type Loss struct {
	Count uint64 // 0 if there is none
	At    int64  // when the latest was detected, in Unix milliseconds
	Cause string // of the latest, in whole sentences
}

// AppendLoss encodes l. The journal stores the result, so the format must not change.
func AppendLoss(b []byte, l *Loss) []byte {
	b = binary.LittleEndian.AppendUint64(b, l.Count)
	b = binary.LittleEndian.AppendUint64(b, uint64(l.At))
	return append(b, l.Cause...)
}

// DecodeLoss decodes the output of AppendLoss. It returns an error if b is truncated.
func DecodeLoss(b []byte) (Loss, error) {
	if len(b) < 16 {
		return Loss{}, errShort
	}
	return Loss{binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:])), string(b[16:])}, nil
}
