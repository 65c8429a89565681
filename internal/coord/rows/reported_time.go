package rows

// ReportedTime follows the leader's expiry time on another machine, from the readings that routers exchange
// several times a second. RowClock alone is not enough, because a row may be seconds old when it arrives.
// All times are in milliseconds, and now is the local monotonic clock.
type ReportedTime struct {
	expiry int64 // the latest accepted reading; 0: unknown
	at     int64 // when it arrived
	leader int   // 1 + the number of the leader that reported last; 0: none has
}

// maxDriftDivisor bounds how much slower the leader's expiry time may run than the local clock: by 1/100,
// twice the maximum slew rate.
const maxDriftDivisor = 100

// Expiry returns the current expiry time, or 0 if it is unknown.
func (t *ReportedTime) Expiry(now int64) int64 {
	if t.expiry == 0 {
		return 0
	}
	return t.expiry + now - t.at
}

// ObserveLeader records a reading from the leader. A reading that is further behind than drift explains was
// delayed, for example while this process was paused, and is ignored. A new leader's reading always counts.
// 0 means that the leader reports no time.
func (t *ReportedTime) ObserveLeader(leader int, expiry, now int64) {
	if t.leader != 1+leader || expiry == 0 || expiry >= t.Expiry(now)-(now-t.at)/maxDriftDivisor {
		*t = ReportedTime{expiry, now, 1 + leader}
	}
}

// ObserveFollower records a reading that another follower relays. It counts only until a leader has
// reported, and exists because a router may be elected right after its start.
func (t *ReportedTime) ObserveFollower(expiry, now int64) {
	if t.leader == 0 && expiry > t.Expiry(now) {
		t.expiry, t.at = expiry, now
	}
}
