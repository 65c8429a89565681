package engine

import "bytes"

// AppendReply appends a whole reply. It returns b and ErrReplyTooLarge if that exceeds maxBytes.
func (r *Result) AppendReply(b []byte, resp3 bool, contents [][]byte, maxBytes int) ([]byte, error) {
	var out bytes.Buffer
	err := r.WriteReply(&out, resp3, maxBytes, func(hit int) error {
		_, err := out.Write(contents[hit])
		return err
	})
	switch {
	case err != nil:
		return b, err
	case out.Len() > maxBytes:
		return b, ErrReplyTooLarge
	}
	return append(b, out.Bytes()...), nil
}
