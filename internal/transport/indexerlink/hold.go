package indexerlink

import "encoding/binary"

// maxHoldBytes limits the prefixes of a hold.
const maxHoldBytes = 16 << 20

// RequestHold asks the router to hold the heavy writers of some prefixes, which it may refuse. Without a prefix, it
// ends the present hold. It omits the prefixes that exceed a frame.
func (c *Child) RequestHold(prefixes []string) error {
	var body []byte
	for _, prefix := range prefixes {
		if len(body)+binary.MaxVarintLen64+len(prefix) <= maxHoldBytes {
			body = binary.AppendUvarint(body, uint64(len(prefix)))
			body = append(body, prefix...)
		}
	}
	return c.frames.write(kindHold, 0, body)
}

func (p *Parent) readHold(h header) error {
	body, err := p.frames.readBody(h, maxHoldBytes)
	if err != nil || p.OnHold == nil {
		return err
	}
	var prefixes []string
	for len(body) > 0 {
		length, size := binary.Uvarint(body)
		if size <= 0 || length > uint64(len(body)-size) {
			return errMalformed
		}
		prefixes = append(prefixes, string(body[size:][:length]))
		body = body[size:][length:]
	}
	p.OnHold(prefixes)
	return nil
}
