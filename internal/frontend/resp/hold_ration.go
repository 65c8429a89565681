package resp

// MaxHoldMillis is the longest time of a Hold.
const MaxHoldMillis = 250

// HoldRation limits the time in which writers are held: after each hold, they are free for as long as it has lasted.
// All indexes share one ration, because one client may write to all of them. Times count from any origin in the past.
type HoldRation struct {
	active                  bool
	beganMicros, freeMicros int64
}

// Begin reports whether a hold begins. The caller must then call End, after MaxHoldMillis at the latest.
func (r *HoldRation) Begin(nowMicros int64) bool {
	if r.active || nowMicros < r.freeMicros {
		return false
	}
	r.active = true
	r.beganMicros = nowMicros
	return true
}

// End records the end of the hold that has begun.
func (r *HoldRation) End(nowMicros int64) {
	r.active = false
	r.freeMicros = nowMicros + (nowMicros - r.beganMicros)
}
