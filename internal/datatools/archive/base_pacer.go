package archive

import (
	"cmp"
	"time"
)

const (
	// targetDelay is how long a base may make a segment wait, in addition to the latency of two requests.
	targetDelay = 2 * time.Second
	// maxLatency keeps an outage from being taken for the latency of a request.
	maxLatency = 4 * time.Second
	// minWindowBytes is the window at the start of a base. It grows by at most windowGrowth with each upload.
	minWindowBytes, windowGrowth = 256 << 10, 8
	// routerScanBytes is how far the router's scan may run ahead between two reads.
	routerScanBytes = 4 << 20
)

// basePacer leaves a base the bandwidth that live changes do not use. Segments are uploaded in order, so it
// limits the bytes that are read but not uploaded to a window, which is what the link carries in targetDelay.
// It counts bytes of the feed, because their compressed size is known only at a cut.
type basePacer struct {
	read, uploaded int64
	window         int64
	latency        time.Duration // the shortest time that a segment has spent in the spool
	spooled        []pacedSegment
	began          time.Time // the upload of the first of those
}

type pacedSegment struct {
	number  int64
	read    int64     // basePacer.read at its cut
	waiting int64     // bytes that were not uploaded then
	began   time.Time // the upload of those bytes
}

func (p *basePacer) addSpooled(segment int64, now time.Time) {
	if len(p.spooled) == 0 {
		p.began = now
	}
	p.spooled = append(p.spooled, pacedSegment{segment, p.read, p.read - p.uploaded, p.began})
}

// advance adjusts the window, given the last segment that is uploaded.
func (p *basePacer) advance(uploaded int64, now time.Time) {
	for len(p.spooled) > 0 && p.spooled[0].number <= uploaded {
		s := p.spooled[0]
		p.spooled = p.spooled[1:]
		p.uploaded, p.began = s.read, now
		delay := max(now.Sub(s.began), time.Millisecond)
		p.latency = min(cmp.Or(p.latency, maxLatency), delay)
		target := targetDelay + 2*p.latency
		carried := int64(float64(s.waiting) * min(windowGrowth, target.Seconds()/delay.Seconds()))
		if delay > target || carried > p.window { // a small segment that is on time shows no limit
			p.window = carried
		}
	}
}

// restart forgets the window, because a base may compress much less than the live changes before it.
func (p *basePacer) restart() { p.window = 0 }

// allowance returns the bytes that the scan may still add. It is negative beyond the window.
func (p *basePacer) allowance() int64 { return max(p.window, minWindowBytes) - (p.read - p.uploaded) }
