package health

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/test/require"
)

// site drives a role and an archive's watch as a router does.
type site struct {
	role  RoleState
	watch ArchiveWatch
	now   int64
}

func newSite(role status.Role, pointAt int64) *site {
	s := &site{role: NewRoleState(role, pointAt, archiveEpoch), now: archiveEpoch}
	s.useWatch().Expect("s3://b", "", s.now)
	return s
}

func (s *site) useWatch() *ArchiveWatch {
	s.watch.SetRole(NameRole(s.role.Role), s.now)
	return &s.watch
}

func (s *site) become(role status.Role, pointAt int64) { s.role = s.role.Change(role, pointAt, s.now) }

// applyBatch moves the standby to a later restore point.
func (s *site) applyBatch(pointAt int64) {
	s.become(status.Applying, s.role.PointAt)
	s.become(status.AtPoint, pointAt)
}

// pass lets seconds go by, in each of which the archiver sends a report.
func (s *site) pass(seconds int, report Archive) {
	report.Location = "s3://b"
	for range seconds {
		s.now += 1000
		s.useWatch().Report(report, s.now)
	}
}

func (s *site) report() *Report {
	r := &Report{Verdict: Verdict{Level: Good, Say: "All replicas are in sync"}, Now: s.now}
	archive := s.useWatch().Status(s.now)
	r.AddStandby(EvaluateStandby(s.role, archive, s.now))
	r.AddArchive(archive)
	return r
}

func TestStandbyStatus(t *testing.T) {
	const point = archiveEpoch
	following := Archive{Following: true, Newest: point}
	failing := Archive{Following: true, Newest: point, Error: "segment 7 is missing"}
	for _, c := range []struct {
		name, flags, want string
		run               func(*site)
	}{
		{"an idle primary", "following", "good: This standby follows the primary. It serves reads, and refuses writes. Its data is 21.0 s old.",
			func(s *site) { s.pass(21, following) }},
		{"a short batch", "following", "good: This standby follows",
			func(s *site) { s.become(status.Applying, point); s.pass(2, following) }},
		{"a long batch", "loading LOADING", "failing: The standby is loading the archive. Its data is 3 seconds old. Reads get LOADING.",
			func(s *site) { s.become(status.Applying, point); s.pass(3, following) }},
		{"the first load", "loading LOADING", "needy: The standby is loading the archive. It has no complete restore point",
			func(s *site) { s.become(status.Applying, 0); s.pass(3599, following) }},
		{"an endless load", "loading LOADING late", "It has been loading for 60 minutes.",
			func(s *site) { s.become(status.Applying, 0); s.pass(3600, following) }},
		{"a failing load", "stuck LOADING late", "so reads get LOADING. The archiver reports: segment 7 is missing.",
			func(s *site) { s.become(status.Applying, 0); s.pass(40, failing) }},
		{"an empty archive", "loading LOADING", "needy: The standby is waiting for a restore point",
			func(s *site) { s.watch.Forget(); s.become(status.Applying, 0); s.pass(5, Archive{Following: true}) }},
		{"a lost primary", "behind late", `needy: The standby is behind. Its data is 60 seconds old. The archive has no recent restore point.`,
			func(s *site) { s.pass(60, following) }},
		{"a slow download", "behind late", "The archive has newer restore points",
			func(s *site) { s.pass(70, Archive{Following: true, Newest: point + 69_000}) }},
		{"a clock that is behind", "behind late", "compare the clocks of both sites",
			func(s *site) { s.pass(100, following); s.applyBatch(point + 20_000) }},
		{"a brief error", "stuck", "needy: The standby is not advancing. Its data is 39 seconds old. The archiver reports: segment 7 is missing.",
			func(s *site) { s.pass(39, failing) }},
		{"a lasting error", "stuck late", "segment 7", func(s *site) { s.pass(40, failing) }},
		{"a batch that fails repeatedly", "stuck late", "segment 7",
			func(s *site) { s.pass(40, failing); s.applyBatch(point) }},
		{"a recovery", "following", "good:", func(s *site) { s.pass(90, failing); s.applyBatch(s.now); s.pass(1, following) }},
		{"a dead archiver", "stuck", "The archiver has failed: signal: killed.",
			func(s *site) { s.watch.Expect("s3://b", "signal: killed", s.now) }},
		{"a silent archiver", "stuck", "The archiver has not reported for 30 seconds", func(s *site) { s.now += 30_000 }},
		{"a new leader", "following", "good:",
			func(s *site) { s.now += 40_000; s.role = NewRoleState(status.AtPoint, s.now-1000, s.now) }},
		{"no archiver", "stuck", "set DS_ARCHIVE", func(s *site) { s.watch.Forget() }},
		{"a released archive", "released", `needy: No site accepts writes. The primary was demoted, and this standby has all its writes.`,
			func(s *site) { s.pass(1, Archive{Following: true, Released: true, Newest: point}) }},
		{"a released archive with a point to apply", "following", "good: This standby follows",
			func(s *site) { s.pass(1, Archive{Following: true, Released: true, Newest: point + 1}) }},
		{"a batch that fails at once", "stuck late", "segment 7",
			func(s *site) { s.pass(39, failing); s.applyBatch(point); s.pass(1, failing) }},
		{"a forgotten promotion", "released late", `Run "dsctl standby promote".`,
			func(s *site) { s.pass(60, Archive{Following: true, Released: true, Newest: point}) }},
		{"an unfinished demotion", "demoting", `"dsctl standby demote" was interrupted, run it again. The archiver reports: no bucket.`,
			func(s *site) { s.become(status.Demoted, 0); s.pass(99, Archive{Newest: point, Error: "no bucket"}) }},
		{"a demotion", "released", `needy: This store is demoted. This store refuses writes. No site accepts writes.`,
			func(s *site) { s.become(status.Demoted, 0); s.pass(99, Archive{Following: true, Released: true}) }},
		{"a demoted store without its bucket", "stuck", "It cannot tell which site is the primary. The archiver reports",
			func(s *site) { s.become(status.Demoted, 0); s.pass(1, failing) }},
		{"a fenced store", "replaced", `run "dsctl standby start"`,
			func(s *site) { s.become(status.Demoted, 0); s.pass(99, following) }},
	} {
		s := newSite(status.AtPoint, point)
		c.run(s)
		r := s.report()
		flags := string(r.Standby.State)
		if r.Standby.Loading {
			flags += " LOADING"
		}
		if r.Standby.Late {
			flags += " late"
		}
		got := fmt.Sprintf("%s: %s. %s", r.Level, r.Say, r.About)
		if flags != c.flags || !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, %s\nwant %s, %s", c.name, flags, got, c.flags, c.want)
		}
		isDemoted := s.role.Role == status.Demoted
		if r.Standby.NeedsOperator() != (r.Standby.Late || isDemoted) || r.Standby.IsLoading() != r.Standby.Loading {
			t.Errorf("%s: the probes disagree with %+v", c.name, r.Standby)
		}
		if len(r.Problems) > 1 || r.Archive != nil && r.Archive.Late {
			t.Errorf("%s: the archive's own alarm is raised: %+v", c.name, r.Problems)
		}
	}
}

// Whatever the primary's clock shows, the lag covers the time since the last batch, and the alarm comes within
// a minute of it. With equal clocks, the lag is exact.
func TestStandbyThatStopsAdvancingIsLate(t *testing.T) {
	for seed := range require.Seeds(t, uint64(300)) {
		random := rand.New(rand.NewPCG(seed, 0))
		lead := []int64{0, 3000, -30_000, 3600_000}[random.IntN(4)]
		s := newSite(status.AtPoint, archiveEpoch+lead)
		for range 1 + random.IntN(10) {
			s.pass(1+random.IntN(20), Archive{Following: true, Newest: s.role.PointAt})
			if r := s.report(); r.Level != Good {
				t.Fatalf("seed %d: a false alarm: %+v", seed, r.Verdict)
			}
			s.applyBatch(s.now + lead - random.Int64N(1000))
		}
		stopped := s.now
		for s.now < stopped+standbyLateMillis {
			s.pass(1, Archive{Following: true, Newest: s.role.PointAt})
			lag := *s.report().Standby.Lag
			if lag < s.now-stopped || lead == 0 && lag != s.now-s.role.PointAt {
				t.Fatalf("seed %d: the lag is %d ms, %d ms after the last batch", seed, lag, s.now-stopped)
			}
		}
		r := s.report()
		if !r.Standby.NeedsOperator() || r.Level != Needy || (len(r.Warnings) > 0) != (lead > maxSkewMillis) {
			t.Fatalf("seed %d: lead %d: %+v, warnings %v", seed, lead, r.Standby, r.Warnings)
		}
	}
}

func TestClockThatIsAheadHidesNoBacklog(t *testing.T) {
	const lead = 3600_000
	s := newSite(status.AtPoint, archiveEpoch+lead-300_000)
	s.pass(1, Archive{Following: true, Newest: archiveEpoch + lead})
	require.Equal(t, *s.report().Standby.Lag, 300_000)
}

func TestPromotionAwaitsItsFirstRestorePoint(t *testing.T) {
	const awaited = "The archive has no restore point since the promotion"
	for _, lead := range []int64{0, 3600_000} {
		inherited := archiveEpoch + lead
		s := newSite(status.AtPoint, inherited)
		expect := func(level Level, say string) {
			t.Helper()
			r := s.report()
			if r.Role != RolePrimary || r.Level != level || r.Say != say {
				t.Fatalf("lead %d: %s: %+v, want %s", lead, r.Role, r.Verdict, say)
			}
		}
		s.pass(600, Archive{Following: true, Newest: inherited - 1000})
		s.become(status.Primary, 0)
		expect(Healing, awaited)
		s.pass(1, Archive{Newest: inherited})
		s.pass(1000, Archive{Newest: inherited, Base: true})
		row, _ := s.watch.TakeRow(s.now)
		s.watch = RestoreArchiveWatch(row, s.now) // a failover
		expect(Healing, awaited)
		s.pass(1, Archive{Newest: inherited, Base: true, Error: "no bucket"})
		expect(Needy, awaited)
		s.pass(60, Archive{Newest: inherited, Base: true, Error: "no bucket"})
		expect(Needy, "The archive is late")
		s.pass(1, Archive{Newest: s.now})
		expect(Good, "All replicas are in sync")
	}
}

func TestContainerThatIsAStandby(t *testing.T) {
	s := newSite(status.AtPoint, archiveEpoch)
	describe := func() Verdict {
		r := s.report()
		r.AddContainer(&ContainerFacts{OffSite: r.CheckOffSite(1, false)})
		return r.Container.Verdict
	}
	require.Equal(t, describe().Say, "This standby follows the primary")
	s.pass(100, Archive{Following: true, Newest: archiveEpoch})
	require.Equal(t, describe().Say, "The standby is behind")
	require.Equal(t, len(describe().Problems), 1)
}

// Reports may still bring points of the former primary, which have none of this store's writes.
func TestPointsOfTheFormerPrimaryDoNotCompleteAPromotion(t *testing.T) {
	const promoted = archiveEpoch + 10_000
	for name, report := range map[string]Archive{
		"a report from before the promotion": {Following: true, Newest: promoted + 500},
		"an earlier point":                   {Newest: promoted - 1},
		"a point of a clock that is ahead":   {Newest: promoted + 60_000},
	} {
		s := newSite(status.AtPoint, archiveEpoch)
		s.pass(10, Archive{Following: true, Newest: archiveEpoch})
		s.become(status.Primary, 0)
		s.report()
		s.pass(70, report) // the time of each point passes
		if r := s.report(); r.Level == Good || r.Archive.Promoted != promoted {
			t.Errorf("%s: %+v, promoted at %d", name, r.Verdict, r.Archive.Promoted)
		}
	}
}

// After a failover, the new leader must know whether the archive has the writes since the promotion.
func TestPromotionIsStoredAtOnce(t *testing.T) {
	s := newSite(status.AtPoint, archiveEpoch)
	s.pass(1, Archive{Following: true, Newest: archiveEpoch})
	readStored := func() *ArchiveStatus {
		t.Helper()
		row, due := s.useWatch().TakeRow(s.now)
		require.Equal(t, due, true)
		restored := RestoreArchiveWatch(row, s.now)
		return restored.Status(s.now)
	}
	require.Equal(t, readStored().ReadOnly, true)
	s.become(status.Primary, 0)
	require.Equal(t, readStored().Promoted, s.now)
	s.pass(1, Archive{Newest: s.now + 1})
	require.Equal(t, readStored().Promoted, 0)
}
