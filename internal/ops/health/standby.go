package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/status"
)

const (
	// standbyLateMillis is the lag that raises the alarm. An idle primary adds a restore point every 20 s.
	standbyLateMillis = 60_000
	// standbyStuckMillis is the time without progress after which an error raises the alarm. That leaves a
	// bucket 20 s to recover even if the primary is idle, and Prometheus 50 s to alert within 90 s.
	standbyStuckMillis = 40_000
	// firstLoadMillis is how long a load may postpone the alarm, as long as the archiver reports no error.
	firstLoadMillis = firstBaseMillis
	// longBatchMillis is the duration from which a batch counts as a load. Reads wait for 2 s, and then fail.
	longBatchMillis = 3000
)

// StandbyState says what a store that refuses writes is doing, or waiting for.
type StandbyState string

// The states.
const (
	StandbyFollowing StandbyState = "following" // a standby keeps up
	StandbyLoading   StandbyState = "loading"   // a standby has no restore point yet, or applies a long batch
	StandbyBehind    StandbyState = "behind"    // a standby's lag is too high, without an error
	StandbyStuck     StandbyState = "stuck"     // the archiver reports an error, or is down
	StandbyReleased  StandbyState = "released"  // no store owns the archive
	StandbyDemoting  StandbyState = "demoting"  // a demoted store has not released the archive yet
	StandbyReplaced  StandbyState = "replaced"  // another store has taken over a demoted store's archive
)

// Standby is the status of a store that refuses writes: a standby, or a demoted store.
type Standby struct {
	Role  Role         `json:"role"`
	State StandbyState `json:"state"`
	// Point is the time of a standby's restore point in Unix milliseconds, by the primary's clock; 0 = none.
	Point int64 `json:"point"`
	// Lag is the age of that point in milliseconds, or nil without one. A forced promotion loses no older write.
	Lag *int64 `json:"lag"`
	// ClockLead is the time in milliseconds by which the primary's clock is at least ahead, if that is significant.
	ClockLead int64 `json:"clock_lead,omitempty"`

	Loading bool     `json:"loading"`           // reads get LOADING
	Late    bool     `json:"late"`              // the alarm of a standby is raised
	Problem *Problem `json:"problem,omitempty"` // nil only in the state StandbyFollowing
}

// EvaluateStandby returns the status of a store that refuses writes, or nil for a primary. archive is nil if
// no archiver is known. now is in Unix milliseconds.
func EvaluateStandby(role RoleState, archive *ArchiveStatus, now int64) *Standby {
	f := standbyFacts{role, *cmp.Or(archive, new(ArchiveStatus)), now}
	s := &Standby{Role: NameRole(role.Role)}
	switch s.Role {
	case RolePrimary:
		return nil
	case RoleDemoted:
		s.State, s.Problem = f.describeDemotion()
		return s
	}
	s.Loading = role.PointAt == 0 || role.Role == status.Applying && now-role.ChangedAt >= longBatchMillis
	stalled := now - role.AdvancedAt
	if role.PointAt == 0 {
		s.Late = stalled >= firstLoadMillis
	} else {
		s.Point, s.Lag = role.PointAt, new(f.measureLag())
		s.Late = *s.Lag >= standbyLateMillis
	}
	if f.findFailure() != "" && stalled >= standbyStuckMillis {
		s.Late = true
	}
	if lead := role.PointAt - role.AdvancedAt; lead > maxSkewMillis {
		s.ClockLead = lead
	}
	s.State, s.Problem = f.describeStandby(s)
	return s
}

// standbyFacts is the input of EvaluateStandby.
type standbyFacts struct {
	RoleState
	archive ArchiveStatus
	now     int64
}

// measureLag returns the age of the restore point. A primary whose clock is ahead must not hide a lag, so the
// point is also older than its arrival, and than the archive's newest point.
func (f *standbyFacts) measureLag() int64 {
	return max(0, f.now-f.PointAt, f.now-f.AdvancedAt, f.archive.Newest-f.PointAt)
}

// findFailure returns what keeps the archiver from working, in whole sentences, or "".
func (f *standbyFacts) findFailure() string {
	a := &f.archive
	cause := a.describeError()
	silence := f.now - max(a.Reported, f.ReadOnlyAt)
	switch {
	case a.Location == "":
		return "No archiver is running: set DS_ARCHIVE to the primary's archive."
	case a.Failed:
		return "The archiver has failed: " + cause
	case silence >= archiveSilentMillis && a.Error != "":
		return "The archiver has not reported for " + Span(silence/1000) + ". Its last error was: " + cause
	case silence >= archiveSilentMillis:
		return "The archiver has not reported for " + Span(silence/1000) + ": check its log."
	case a.Error != "":
		return "The archiver reports: " + cause
	}
	return ""
}

// describeStandby returns the state of a standby whose other fields are set.
func (f *standbyFacts) describeStandby(s *Standby) (StandbyState, *Problem) {
	level, data := Needy, "It has no complete restore point, so reads get LOADING. "
	if s.Lag != nil {
		data = "Its data is " + Span(*s.Lag/1000) + " old. "
	}
	if s.Lag != nil && s.Loading {
		level, data = Failing, data+"Reads get LOADING. "
	}
	hasNewest := f.PointAt >= f.archive.Newest
	switch failure := f.findFailure(); {
	case failure != "":
		return StandbyStuck, &Problem{CodeStandbyStuck, level, "The standby is not advancing", data + failure}
	case s.Loading && f.archive.Following && f.archive.Newest == 0:
		return StandbyLoading, &Problem{CodeStandbyLoading, level, "The standby is waiting for a restore point",
			"The archive has none yet, so reads get LOADING. Check that the primary archives to the same location."}
	case s.Loading:
		return StandbyLoading, &Problem{CodeStandbyLoading, level, "The standby is loading the archive",
			data + "It has been loading for " + Span((f.now-f.ChangedAt)/1000) + "."}
	case f.archive.Released && hasNewest:
		return StandbyReleased, &Problem{CodeNoPrimary, level, "No site accepts writes",
			"The primary was demoted, and this standby has all its writes. Run \"dsctl standby promote\"."}
	case s.Late:
		return StandbyBehind, &Problem{CodeStandbyBehind, level, "The standby is behind", data + f.explainLag()}
	}
	return StandbyFollowing, nil
}

// explainLag says where the lag of a standby without errors arises.
func (f *standbyFacts) explainLag() string {
	const force = " If the primary is lost, run \"dsctl standby promote --force\"."
	hasJustStarted := f.AdvancedAt == f.ReadOnlyAt
	isAdvancing := !hasJustStarted && f.now-f.AdvancedAt < standbyStuckMillis
	switch {
	case !f.archive.Following:
		return "The archiver has not read the archive yet."
	case f.archive.Newest-f.PointAt >= standbyStuckMillis:
		return "The archive has newer restore points, which the standby is downloading."
	case isAdvancing:
		return "Restore points are that old when they arrive. Check the primary's archive, and compare the clocks of both sites."
	}
	return "The archive has no recent restore point. Check the primary and its archiver." + force
}

// describeDemotion returns the state of a demoted store, with the command that comes next.
func (f *standbyFacts) describeDemotion() (StandbyState, *Problem) {
	state, say := StandbyDemoting, "This store is demoted"
	next := "Its archive is not released yet. If \"dsctl standby demote\" was interrupted, run it again."
	failure := f.findFailure()
	switch {
	case f.archive.Following && failure != "":
		state, next = StandbyStuck, "It cannot tell which site is the primary."
	case f.archive.Released:
		state = StandbyReleased
		next = "No site accepts writes. Run \"dsctl standby promote\" on the standby, or here to undo the demotion."
	case f.archive.KeepsData:
		state, say = StandbyReplaced, "This store is about to become the standby"
		next = "It keeps its data until the new primary has a restore point, and then loads that."
	case f.archive.Following:
		state, say = StandbyReplaced, "Another site is the primary"
		next = "Its data is outdated, so point the clients at the primary. " +
			"To make this store the standby, run \"dsctl standby start\", which says whether that would lose writes."
	}
	about := "This store refuses writes. " + next + " " + failure
	return state, &Problem{CodeDemoted, Needy, say, strings.TrimSpace(about)}
}

// GetRole returns the store's role. s is nil for a primary.
func (s *Standby) GetRole() Role {
	if s == nil {
		return RolePrimary
	}
	return s.Role
}

// NeedsOperator reports whether the store fails /healthz. s is nil for a primary.
func (s *Standby) NeedsOperator() bool { return s != nil && (s.Late || s.Role == RoleDemoted) }

// IsLoading reports whether reads get LOADING. s is nil for a primary.
func (s *Standby) IsLoading() bool { return s != nil && s.Loading }

// FormatLag formats a lag in milliseconds. It rounds tenths of a second up, because a lag bounds a loss.
func FormatLag(millis int64) string {
	if millis >= 2*standbyLateMillis {
		return Span(millis / 1000)
	}
	tenths := (millis + 99) / 100
	return fmt.Sprintf("%d.%d s", tenths/10, tenths%10)
}

// AddStandby adds the role to the report, with its problem. s is nil for a primary.
func (r *Report) AddStandby(s *Standby) {
	r.Role, r.Standby = s.GetRole(), s
	if s == nil {
		return
	}
	if s.Problem != nil {
		r.Add(*s.Problem)
	}
	if s.ClockLead != 0 {
		r.Warn(CodeClockSkew, "The primary's clock is "+Span(s.ClockLead/1000)+" ahead", "The lag may be that much higher than shown, and "+
			"after a promotion keys can expire that much later. Synchronize the clocks of both sites, for example with NTP.")
	}
	r.announceStandby(s)
}

// announceStandby gives a standby without problems a verdict that no one can take for a primary's.
func (a *Verdict) announceStandby(s *Standby) {
	if s != nil && s.State == StandbyFollowing && len(a.Problems) == 0 {
		a.Say = "This standby follows the primary"
		a.About = "It serves reads, and refuses writes. Its data is " + FormatLag(*s.Lag) + " old."
	}
}
