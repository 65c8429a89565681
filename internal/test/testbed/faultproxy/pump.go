package faultproxy

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"time"
)

const (
	readBytes = 16 << 10
	// maxQueued bounds the chunks in flight, so that a stalled direction applies backpressure like a
	// congested network.
	maxQueued = 64
)

// chunk is the result of one read.
type chunk struct {
	data []byte
	at   time.Time
	end  error // if set, this is the last chunk
}

// pump copies one direction of one connection and applies the rules.
type pump struct {
	d        *direction
	from, to net.Conn
	over     <-chan struct{} // closed when the connection ends
	frozen   <-chan struct{} // closed when the connection becomes half-open
	reset    func()          // aborts the connection
	queue    chan chunk

	serial int // serial of the rules that sent refers to
	sent   int // bytes forwarded under these rules
	rest   []byte
}

func (p *pump) run() {
	go p.read()
	for {
		select {
		case <-p.over:
			return
		case c := <-p.queue:
			if !p.forwardChunk(c) {
				return
			}
		}
	}
}

func (p *pump) read() {
	rules, _, _ := p.d.get()
	for buffer := make([]byte, readBytes); ; {
		n, err := p.from.Read(buffer)
		data := bytes.Clone(buffer[:n])
		if rules.Frames != nil {
			data = p.transformFrames(data, rules.Frames)
		}
		if !p.put(chunk{data, time.Now(), err}) || err != nil {
			return
		}
	}
}

func (p *pump) put(c chunk) bool {
	select {
	case p.queue <- c:
		return true
	case <-p.over:
		return false
	}
}

// transformFrames splits the input into frames (a 4-byte little-endian length and a payload) and applies f
// to each complete one.
func (p *pump) transformFrames(data []byte, f func([]byte) []byte) (out []byte) {
	p.rest = append(p.rest, data...)
	for len(p.rest) >= 4 {
		n := 4 + int(binary.LittleEndian.Uint32(p.rest))
		if len(p.rest) < n {
			break
		}
		out = append(out, f(append([]byte(nil), p.rest[:n]...))...)
		p.rest = append([]byte(nil), p.rest[n:]...)
	}
	return out
}

// forwardChunk forwards one chunk according to the rules. It returns false when this direction has ended.
func (p *pump) forwardChunk(c chunk) bool {
	data := c.data
	for {
		select {
		case <-p.frozen:
			<-p.over
			return false
		default:
		}
		rules, serial, changed := p.d.get()
		if serial != p.serial {
			p.serial, p.sent = serial, 0
		}
		switch wait := time.Until(c.at.Add(rules.Latency)); {
		case rules.Hold:
			if !p.wait(changed, 0) {
				return false
			}
			continue
		case wait > 0:
			if !p.wait(changed, wait) {
				return false
			}
			continue
		case rules.Drop || len(data) == 0:
			return c.end == nil || p.forwardEnd(c.end)
		}
		n, ok := p.write(data, &rules)
		if data = data[n:]; !ok {
			return false
		}
	}
}

// wait blocks until the rules change or d, if positive, has passed. It returns false if the connection has
// ended.
func (p *pump) wait(changed <-chan struct{}, d time.Duration) bool {
	var timeout <-chan time.Time
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-changed:
	case <-timeout:
	case <-p.over:
		return false
	}
	return true
}

// write writes as much of data as the rules allow at once.
func (p *pump) write(data []byte, r *Rules) (n int, ok bool) {
	n = len(data)
	if r.Piece > 0 {
		n = min(n, r.Piece)
	}
	if r.Rate > 0 {
		n = min(n, max(1, r.Rate/20))
	}
	if r.ResetAfter > 0 {
		n = min(n, r.ResetAfter-p.sent)
	}
	if _, err := p.to.Write(data[:n]); err != nil {
		p.reset()
		return 0, false
	}
	p.sent += n
	if r.ResetAfter > 0 && p.sent >= r.ResetAfter {
		p.reset()
		return n, false
	}
	if r.Rate > 0 {
		ok = p.wait(nil, time.Duration(n)*time.Second/time.Duration(r.Rate))
		return n, ok
	}
	return n, true
}

// forwardEnd propagates the end of the stream. EOF only half-closes, since the other direction may still
// have data.
func (p *pump) forwardEnd(err error) bool {
	if tcp, ok := p.to.(*net.TCPConn); ok && err == io.EOF {
		_ = tcp.CloseWrite()
	} else {
		p.reset()
	}
	return false
}
