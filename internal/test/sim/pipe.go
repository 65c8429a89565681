package sim

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// NetworkFaults describes the faults of one direction of a link. Lost, Doubled, Swapped and Damaged are
// probabilities per frame, in thousandths.
type NetworkFaults struct {
	Until    int64 // when the faults end, in monotonic milliseconds
	Delay    int64 // milliseconds
	Jitter   int64 // maximum random extra delay, in milliseconds
	PerTick  int   // bandwidth in bytes per tick; 0: unlimited
	Lost     int
	Doubled  int
	Swapped  int // with the previous frame
	Damaged  int // one bit is flipped
	Sequence uint64
}

// pipe is one direction of a link: a byte stream that is reliable and ordered, except for its faults.
type pipe struct {
	faults   NetworkFaults
	inFlight []packet
	arrived  []byte // not read yet
	readBuf  []byte // reused once all bytes are read; the frames that alias it are handled by then
	frameBuf [][]byte
	last     int64 // arrival time of the latest packet
	sent     int   // bytes that already arrive in that tick

	frames         wire.Splitter // splits the bytes that are read
	chunks         uint32        // chunks sent
	chunksArrived  uint32        // chunks that have arrived
	chunksReported uint32        // chunksArrived at the last call of madeProgress
	partial        bool          // the last chunk that was read did not complete its frame
	// A frame was lost or its length was corrupted, so the reader waits for bytes that never come, until
	// the next frame or the silence timeout ends the link.
	desynced bool
}

type packet struct {
	at    int64
	bytes []byte
}

// close empties the pipe for the next connection. The faults and the buffer stay.
func (p *pipe) close() { *p = pipe{faults: p.faults, readBuf: p.readBuf} }

// isHealthy reports whether no frame is delayed or lost, and no fault is active.
func (p *pipe) isHealthy(now int64) bool {
	return len(p.inFlight) == 0 && p.faults.Until <= now && !p.desynced
}

// empty reports whether no bytes are in flight or unread.
func (p *pipe) empty() bool { return len(p.inFlight) == 0 && len(p.arrived) == 0 }

// push sends complete frames.
func (p *pipe) push(now int64, b []byte) {
	if p.faults.Until <= now && len(p.inFlight) == 0 {
		p.arrive(b)
		return
	}
	for len(b) >= 4 {
		n := 4 + int(binary.LittleEndian.Uint32(b))
		p.send(now, b[:n])
		b = b[n:]
	}
}

// largeFrame is a frame that is sent in chunks.
type largeFrame struct{ head, value []byte }

func (l *largeFrame) requestID() uint64 {
	c := wire.NewChunker(l.head, l.value)
	return c.RequestID()
}

// hasPartialFrame reports whether a large frame has arrived only in part.
func (p *pipe) hasPartialFrame() bool { return p.partial }

// madeProgress reports whether chunks have arrived since the previous call.
func (p *pipe) madeProgress() bool {
	was := p.chunksReported
	p.chunksReported = p.chunksArrived
	return p.chunksArrived != was
}

// pushLarge sends large frames in chunks. It interleaves the chunks of up to wire.MaxStreams frames, as a
// connection does, and calls onSent for each frame.
func (p *pipe) pushLarge(now int64, frames []largeFrame, onSent func(requestID uint64, chunks int)) {
	for len(frames) > 0 {
		n := min(len(frames), wire.MaxStreams)
		var cutters [wire.MaxStreams]wire.Chunker
		var counts [wire.MaxStreams]int
		for i, l := range frames[:n] {
			cutters[i] = wire.NewChunker(l.head, l.value)
		}
		for more := true; more; {
			more = false
			for i := range cutters[:n] {
				if c := &cutters[i]; c.Remaining() > 0 {
					p.chunks++
					counts[i]++
					p.push(now, c.AppendNext(nil, p.chunks))
					more = true
				}
			}
		}
		for i := range frames[:n] {
			onSent(cutters[i].RequestID(), counts[i])
		}
		frames = frames[n:]
	}
}

// send applies the faults to one frame, and schedules its arrival.
func (p *pipe) send(now int64, frame []byte) {
	w := &p.faults
	frame = append([]byte(nil), frame...)
	if w.Until <= now {
		p.schedule(max(now, p.last), frame)
		return
	}
	at := max(p.last, now+w.Delay+p.randN(w.Jitter+1))
	switch fate := int(p.randN(1000)); {
	case fate < w.Lost:
		p.desynced = true
		return
	case fate < w.Lost+w.Doubled:
		p.schedule(at, frame)
	case fate < w.Lost+w.Doubled+w.Damaged:
		bit := p.randN(int64(8 * len(frame)))
		frame[bit/8] ^= 1 << (bit % 8)
		p.desynced = p.desynced || bit/8 < 4
	case fate < w.Lost+w.Doubled+w.Damaged+w.Swapped && len(p.inFlight) > 0:
		before := &p.inFlight[len(p.inFlight)-1].bytes
		*before, frame = frame, *before
	}
	p.schedule(p.throttle(at, len(frame)), frame)
}

// throttle returns a frame's arrival time under the bandwidth limit.
func (p *pipe) throttle(at int64, size int) int64 {
	if p.faults.PerTick == 0 {
		return at
	}
	if at > p.last {
		p.sent = 0
	}
	p.sent += size
	ticks := int64(p.sent / p.faults.PerTick)
	p.sent %= p.faults.PerTick
	return at + ticks*step.TickInterval
}

func (p *pipe) schedule(at int64, frame []byte) {
	p.last = at
	p.inFlight = append(p.inFlight, packet{at, frame})
}

// clearBacklog lets all frames in flight arrive now. Their arrival times were set by earlier faults.
func (p *pipe) clearBacklog(now int64) {
	for i := range p.inFlight {
		p.inFlight[i].at = min(p.inFlight[i].at, now)
	}
	p.last = min(p.last, now)
}

// randN returns the next pseudo-random number below n.
func (p *pipe) randN(n int64) int64 {
	w := &p.faults
	w.Sequence = w.Sequence*6364136223846793005 + 1442695040888963407
	return int64(w.Sequence>>33) % n
}

// deliverDue makes the frames that have arrived by now readable.
func (p *pipe) deliverDue(now int64) {
	n := 0
	for n < len(p.inFlight) && p.inFlight[n].at <= now {
		p.arrive(p.inFlight[n].bytes)
		if wire.Chunked(p.inFlight[n].bytes) {
			p.chunksArrived++
		}
		n++
	}
	p.inFlight = p.inFlight[n:]
}

func (p *pipe) arrive(b []byte) {
	if len(p.arrived) == 0 {
		p.arrived = p.readBuf
	}
	if p.arrived = append(p.arrived, b...); cap(p.arrived) > cap(p.readBuf) {
		p.readBuf = p.arrived[:0]
	}
}

// readFrames splits up to limit frames off the bytes that have arrived, with the real framing code. After
// an error the link must be closed.
func (p *pipe) readFrames(limit int) (frames [][]byte, err error) {
	frames = p.frameBuf[:0]
	defer func() { p.frameBuf = frames[:0] }()
	for len(frames) < limit {
		f, n, err := p.frames.Next(p.arrived)
		if err != nil && len(frames) == 0 {
			return nil, err
		}
		if err != nil || n == 0 {
			break
		}
		if wire.Chunked(p.arrived) {
			p.partial = f == nil
		}
		if p.arrived = p.arrived[n:]; f != nil {
			frames = append(frames, f)
		}
	}
	return frames, nil
}
