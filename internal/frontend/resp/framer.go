package resp

import "bytes"

// Framer finds the ends of the commands in input that a session has yet to get, and keeps none of their arguments.
//
// Its results only schedule the input. The session parses every byte itself.
type Framer struct {
	parser  parser
	carry   []byte  // the start of a line
	scanned int64   // bytes before carry; negative for those that the session had at the start
	taken   int64   // bytes that the session has got
	ends    []int64 // of the commands after taken
	failed  bool
}

// minEndDistance is the bytes within which a Framer treats short commands as one.
const minEndDistance = 16 << 10

// NewFramer returns a Framer for the input that follows what the session has got.
func (s *Session) NewFramer() *Framer {
	unparsed := s.input.unparsed()
	f := &Framer{scanned: -int64(len(unparsed))}
	if p := &s.parser; p.skipping {
		f.parser = parser{state: p.state, left: p.left, need: p.need, skipping: true}
	}
	f.parser.limits, f.parser.framesOnly = s.client.limits, true
	f.Scan(unparsed)
	return f
}

// Scan takes the next bytes of the input.
func (f *Framer) Scan(b []byte) {
	if len(f.carry) > 0 {
		b = append(f.carry, b...)
	}
	f.carry = nil
	for p := &f.parser; !f.failed; p.reset() {
		switch p.next(b, true) {
		case parseIncomplete:
			skipped := p.takeSkipped()
			f.scanned += int64(skipped)
			f.carry = bytes.Clone(b[skipped:])
			return
		case parseFailed:
			f.failed = true
			return
		}
		b = b[p.pos:]
		f.scanned += int64(p.pos)
		if f.scanned > f.taken {
			f.addEnd()
		}
	}
}

func (f *Framer) addEnd() {
	if n := len(f.ends); n >= 2 && f.scanned-f.ends[n-2] <= minEndDistance {
		f.ends = f.ends[:n-1]
	}
	f.ends = append(f.ends, f.scanned)
}

// Take records that the session has got n more bytes.
func (f *Framer) Take(n int) {
	f.taken += int64(n)
	for len(f.ends) > 0 && f.ends[0] <= f.taken {
		f.ends = f.ends[1:]
	}
}

// CountRest returns the bytes that complete the session's current command, or 0 unless all have been scanned.
func (f *Framer) CountRest() int64 {
	if len(f.ends) == 0 {
		return 0
	}
	return f.ends[0] - f.taken
}

// ExpectsMore reports whether the input ends within a command. Otherwise the client may be waiting for a reply.
func (f *Framer) ExpectsMore() bool {
	return !f.failed && (f.parser.state != atStart || len(f.carry) > 0)
}
