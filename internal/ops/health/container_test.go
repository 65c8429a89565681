package health

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// containerState is a healthy one-container store, which a test changes.
type containerState struct {
	Facts
	container      ContainerFacts
	limit          Limit
	saves          Saves
	warnings       []Problem
	archive        *ArchiveStatus
	isArchiveLocal bool
	backupSeconds  int64
}

const containerNow, hourMillis = 1_800_000_000_000, 3600_000

func describeContainer(change func(*containerState)) *Report {
	s := containerState{
		Facts:     Facts{Now: containerNow, Servers: []status.ServerStatus{{State: status.InSync, Disk: 370}}},
		container: ContainerFacts{Dump: &Dump{Name: "dump.rdb"}},
		limit:     Limit{Held: 950_000},
		warnings:  []Problem{OneDisk},
	}
	s.Copies.Converged = true
	change(&s)
	r := NewReport(&s.Facts)
	for _, p := range s.warnings {
		r.AddWarning(p)
	}
	r.AddArchive(s.archive)
	r.CheckLimit(s.limit)
	r.CheckSaves(s.saves)
	s.container.OffSite = r.CheckOffSite(s.backupSeconds, s.isArchiveLocal)
	if len(s.Servers) > 0 {
		s.container.Server = s.Servers[0]
	}
	r.AddContainer(&s.container)
	return &r
}

func archiveAt(location string, age int64) *ArchiveStatus {
	a := Archive{Location: location, Newest: containerNow - age}
	return &ArchiveStatus{Archive: a, Reported: containerNow, Late: age >= archiveLateMillis}
}

func TestContainerVerdict(t *testing.T) {
	type state = containerState
	clusterTerms := regexp.MustCompile(`(?i)replica|in sync|partition|server`)
	for _, c := range []struct {
		level  Level
		say    string
		change func(*state)
	}{
		{Good, "Every write is on disk", func(*state) {}},
		{Good, "Every write is on disk", func(s *state) { s.limit.Bytes, s.limit.Evicts = 950_000, true }},
		{Good, "Writes are synced after their reply", func(s *state) { s.container.Durability = wire.DurabilityNone }},
		{Healing, "The store is starting", func(s *state) { s.Starting, s.Fault = true, errors.New("loading") }},
		{Healing, "The store is starting", func(s *state) { s.Awaited, s.Ready.Unreadable = 1, kv.Partitions }},
		{Failing, "Clients get errors", func(s *state) { s.Fault = errors.New("the journal has failed") }},
		{Failing, "Clients get errors", func(s *state) { s.Servers[0].State, s.Ready.Unreadable = status.Away, 1 }},
		{Failing, "Commands wait", func(s *state) { s.Ready.Stalled = kv.Partitions }},
		{Failing, "Commands wait", func(s *state) { s.Ready.JournalHangs = true }},
		{Failing, "Commands wait", func(s *state) { s.Servers = nil }},
		{Failing, "1 collection is damaged", func(s *state) { s.Pages.Damaged = 1 }},
		{Needy, "The disk is nearly full", func(s *state) { s.Servers[0].Disk = 900 }},
		{Needy, "The memory for keys is nearly full", func(s *state) { s.Servers[0].Memory = 900 }},
		{Failing, "The disk is full", func(s *state) { s.Servers[0].Room = wire.CapacityLow }},
		{Failing, "The disk is full", func(s *state) { s.Ready.Unwritable = kv.Partitions }},
		{Failing, "The memory for keys is full", func(s *state) { s.Servers[0].Memory, s.Ready.Unwritable = 1000, 1 }},
		{Needy, "The data is close to maxmemory", func(s *state) { s.limit.Bytes = 1_000_000 }},
		{Failing, "The data has reached maxmemory", func(s *state) {
			s.limit.Bytes, s.limit.Refuses = 1, true
		}},
		{Needy, "The last dump has failed", func(s *state) { s.saves.DumpFailed = true }},
		{Needy, "The last rewrite has failed", func(s *state) { s.saves.RewriteFailed = true }},
		{Needy, "Overdue", func(s *state) { s.warnings = []Problem{{CodeDumpOverdue, Needy, "Overdue", ""}} }},
		{Needy, "The archive is late", func(s *state) { s.archive = archiveAt("s3://b", hourMillis) }},
		{Healing, "The archive is behind", func(s *state) {
			s.archive = archiveAt("s3://b", hourMillis)
			s.archive.Late = false
		}},
		{Needy, "The off-site backup is late", func(s *state) { s.backupSeconds = 1 }},
	} {
		got := describeContainer(c.change).Container
		text := got.Say + got.About
		isAlone := len(got.Problems) <= 1 && len(got.Warnings) == 0
		if got.Level != c.level || got.Say != c.say || !isAlone || clusterTerms.MatchString(text) {
			t.Errorf("got %+v, want only %s: %s", got, c.level, c.say)
		}
	}
}

func TestContainerKeepsTheVerdictOfPrograms(t *testing.T) {
	r := describeContainer(func(s *containerState) { s.saves.DumpFailed = true })
	if r.Level != Good || r.Say != "All replicas are in sync" || len(r.Problems) != 0 || r.Warnings[0] != OneDisk || !r.Has(CodeDumpFailed) {
		t.Errorf("%+v", r)
	}
}

func TestOnlyKnownCopiesAreOffSite(t *testing.T) {
	const backup = containerNow - hourMillis
	failed := archiveAt("s3://b", 0)
	failed.Failed = true
	for _, c := range []struct {
		name    string
		archive *ArchiveStatus
		local   bool
		backup  int64
		want    OffSite
	}{
		{"only a SAVE", nil, false, 0, OffSite{Kind: OffSiteNone}},
		{"a backup", nil, false, backup / 1000, OffSite{OffSiteBackup, backup, false}},
		{"a time in milliseconds", nil, false, backup, OffSite{Kind: OffSiteNone}},
		{"a newer bucket", archiveAt("s3://b", 0), false, backup / 1000, OffSite{OffSiteBucket, containerNow, false}},
		{"an old one", archiveAt("s3://b", 2*hourMillis), false, backup / 1000, OffSite{OffSiteBackup, backup, false}},
		{"a late bucket", archiveAt("s3://b", hourMillis), false, 0, OffSite{OffSiteBucket, backup, true}},
		{"a failed archiver", failed, false, 0, OffSite{OffSiteBucket, containerNow, true}},
		{"an empty bucket", archiveAt("s3://b", containerNow), false, 0, OffSite{Kind: OffSiteNone}},
		{"the same disk", archiveAt("/a", 0), true, 0, OffSite{Kind: OffSiteNone}},
		{"a directory", archiveAt("/a", 0), false, 0, OffSite{OffSiteDirectory, containerNow, false}},
		{"a directory and a backup", archiveAt("/a", 0), false, backup / 1000, OffSite{OffSiteBackup, backup, false}},
	} {
		r := describeContainer(func(s *containerState) {
			s.archive, s.isArchiveLocal, s.backupSeconds = c.archive, c.local, c.backup
		})
		if got := r.Container.OffSite; got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestTemporaryDataIsNotCalledSafe(t *testing.T) {
	for _, kind := range []TemporaryStorage{InMemory, ContainerLayer, AnonymousVolume, PodVolume} {
		c := describeContainer(func(s *containerState) { s.warnings = []Problem{kind.Describe("/data")} }).Container
		if c.Level != Good || strings.Contains(c.Say+c.About, "disk") || !strings.Contains(c.Warnings[0].About, "To keep the data") {
			t.Errorf("%+v", c)
		}
	}
}

func TestDiskWithoutInodesNeedsNoDeletionOfKeys(t *testing.T) {
	var inodes Report
	inodes.CheckInodes(0, 400)
	c := describeContainer(func(s *containerState) { s.Servers[0].Room, s.warnings = wire.CapacityLow, inodes.Warnings }).Container
	if c.Say != "The disk is full" || !strings.Contains(c.About, "inodes") || strings.Contains(c.About, "keys") {
		t.Errorf("%+v", c)
	}
}
