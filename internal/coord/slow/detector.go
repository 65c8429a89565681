package slow

// Config holds a detector's settings. Times are in milliseconds.
type Config struct {
	Misses   int   // missed deadlines that make a server slow
	Deadline int64 // of a request
	// Clean is the clean time: how long a slow server must meet its deadlines to be trusted again. The
	// minimum is three deadlines.
	Clean int64
}

// MinSpacing returns the minimum time between two counted misses, and between two comparisons. One short
// stall delays many requests, but must count as one miss.
func (c Config) MinSpacing() int64 { return c.Deadline * 2 / 5 }

func (c Config) clean() int64 { return max(c.Clean, 3*c.Deadline) }

const (
	// relapseFactor defines a relapse: becoming slow again within this many clean times after recovery.
	// Each relapse doubles the clean time.
	relapseFactor = 4
	// maxDoublings limits the backoff. By default the clean time starts at 5 s and reaches at most 5 s *
	// 2^4 = 80 s.
	maxDoublings = 4
)

// MaxClean returns the clean time after maxDoublings, in milliseconds.
func (c Config) MaxClean() int64 { return c.clean() << maxDoublings }

// Detector decides whether one server is slow. Callers pass the time, in monotonic milliseconds.
//
// Invariants:
//  1. A miss counts until a clean time passes without another. So a disk that stalls every few seconds
//     is slow, even if it responds quickly in between.
//  2. Recovery needs evidence: a clean time without a miss, a lag or an overdue request, and at least
//     one timely response.
//  3. Only consecutive lags count. So occasional pauses that miss no deadline do not make a server slow.
type Detector struct {
	cfg          Config
	slow         bool
	timely       bool // a response was timely since lastTrouble
	misses       int
	lags         int   // consecutive comparisons in which it lagged
	lastMiss     int64 // time of the latest counted miss
	lastTrouble  int64 // time of the latest overdue request or lag
	doubled      int   // doublings of the clean time
	recoveredAt  int64 // time of the latest recovery
	hasRecovered bool  // recoveredAt is valid
}

// New returns a detector in the healthy state.
func New(cfg Config) Detector { return Detector{cfg: cfg} }

// Slow reports whether the server is slow.
func (d *Detector) Slow() bool { return d.slow }

// Begin resets the detector for a new session, but remembers relapses.
func (d *Detector) Begin(now int64) {
	if d.slow {
		d.recoveredAt, d.hasRecovered = now, true
	}
	d.slow, d.timely, d.misses, d.lags = false, false, 0, 0
}

// RecordTimely records a response that met its deadline.
func (d *Detector) RecordTimely() { d.timely = true }

// recordMiss records an overdue request, and reports whether the server became slow.
func (d *Detector) recordMiss(now int64) (became bool) {
	d.lastTrouble, d.timely = now, false
	if d.misses > 0 && now-d.lastMiss < d.cfg.MinSpacing() {
		return false
	}
	if now-d.lastMiss >= d.cfg.clean() {
		d.misses = 0
	}
	d.misses++
	d.lastMiss = now
	return d.misses >= d.cfg.Misses && d.markSlow(now)
}

// RecordComparison records whether the server lagged far behind its peers since the last comparison. It
// reports whether the server became slow, which takes Config.Misses consecutive lags.
func (d *Detector) RecordComparison(now int64, lags bool) (became bool) {
	if !lags {
		d.lags = 0
		return false
	}
	d.lastTrouble, d.timely = now, false
	d.lags++
	return d.lags >= d.cfg.Misses && d.markSlow(now)
}

// markSlow makes the server slow, and reports whether that is a change.
func (d *Detector) markSlow(now int64) (became bool) {
	if d.slow {
		return false
	}
	d.slow = true
	if d.hasRecovered && now-d.recoveredAt < relapseFactor*d.requiredClean() {
		d.doubled = min(d.doubled+1, maxDoublings)
	} else {
		d.doubled = 0
	}
	return true
}

// Tick re-evaluates the server, and reports whether Slow has changed. overdue is true while a request is
// past its deadline, which counts as repeated misses.
func (d *Detector) Tick(now int64, overdue bool) (changed bool) {
	switch {
	case overdue:
		return d.recordMiss(now)
	case d.slow && d.timely && now-d.lastTrouble >= d.requiredClean():
		d.slow, d.misses, d.lags = false, 0, 0
		d.recoveredAt, d.hasRecovered = now, true
		return true
	}
	return false
}

// requiredClean returns the current clean time, including backoff.
func (d *Detector) requiredClean() int64 { return d.cfg.clean() << d.doubled }
