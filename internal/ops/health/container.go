package health

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Container is what the status page of a one-container store shows in place of the report's verdict, warnings
// and events. It has the same problems, in words without replicas and servers. Programs rely on the report's own.
type Container struct {
	Verdict
	Warnings []Problem `json:"warnings,omitempty"`
	News     []Event   `json:"news,omitempty"`

	Dump    *Dump   `json:"dump,omitempty"` // nil if unknown
	OffSite OffSite `json:"offsite"`
	Evicts  bool    `json:"evicts"` // the store makes room at maxmemory, and does not refuse writes
}

// Dump is the state of the dump in the volume.
type Dump struct {
	Name      string `json:"name"`
	At        int64  `json:"at"` // of its snapshot, in Unix milliseconds; 0 = there is no file
	Bytes     int64  `json:"bytes"`
	Current   bool   `json:"current"`   // it has every write
	Automatic bool   `json:"automatic"` // there is a save rule
	Overdue   bool   `json:"overdue"`
	Failed    bool   `json:"failed"` // the latest attempt
}

// ContainerFacts is what AddContainer needs beyond the report.
type ContainerFacts struct {
	Server     status.ServerStatus // zero if unknown
	Dump       *Dump               // nil if unknown
	OffSite    OffSite
	Durability wire.Durability
	Evicts     bool
	News       []Event
}

// OneDisk is the warning of a store whose router and servers share a process.
var OneDisk = Problem{CodeOneDisk, Needy, "All data is on one disk", "This store runs in one process with one volume. " +
	"If that disk is lost, so is the data. Take backups, or move to separate servers (docs/container.md)."}

// containerProblems has the report's warnings that count for a container's verdict. Its dump is the file that users
// back up.
var containerProblems = []Code{
	CodeRouterSlow, CodeMaxmemoryNear, CodeMaxmemoryReached,
	CodeDumpFailed, CodeDumpOverdue, CodeRewriteFailed, CodeBackupLate, CodeArchiveBehind,
}

// containerWarnings has the report's problems that are only warnings for a container.
var containerWarnings = []Code{CodeServerSlow, CodeServerBehind, CodeVerifying, CodeInspecting}

// AddContainer derives the view of a one-container store from the report, which must have all its problems.
func (r *Report) AddContainer(facts *ContainerFacts) {
	c := &Container{News: facts.News, Dump: facts.Dump, OffSite: facts.OffSite, Evicts: facts.Evicts}
	for i, p := range r.ListProblems() {
		isProblem := i < len(r.Problems) && !slices.Contains(containerWarnings, p.Code)
		for _, worded := range r.wordForContainer(p, &facts.Server) {
			if isProblem || slices.Contains(containerProblems, p.Code) {
				c.Add(worded)
			} else {
				c.Warnings = insertProblem(c.Warnings, worded)
			}
		}
	}
	if c.Dump != nil {
		c.Dump.Overdue = r.Has(CodeDumpOverdue)
	}
	if len(c.Problems) == 0 {
		c.Level = Good
		c.Say, c.About = r.describeSafety(facts)
	}
	c.announceStandby(r.Standby)
	r.Container = c
}

// wordForContainer returns a problem for a store whose only server is in the router's process.
func (r *Report) wordForContainer(p Problem, s *status.ServerStatus) []Problem {
	switch p.Code {
	case CodeOneDisk: // the page always has the off-site copy
		return nil
	case CodeServerFull, CodeWritesFail:
		return r.listCapacityProblems(s)
	case CodeServersConnecting:
		p = Problem{CodeStarting, Healing, startingHeadline, "Commands wait until it is ready."}
	case CodeReadsFail, CodeServerDown, CodeServerRejected:
		p = Problem{CodeReadsFail, Failing, "Clients get errors", "The store can't read its data. Check the log."}
	case CodeCommandsWait, CodeRouterSlow:
		p = Problem{CodeCommandsWait, Failing, "Commands wait", "The store does not respond in time. Check its disk and its log."}
	case CodeServerSlow:
		p.Say, p.About = "The disk is slow", "Check the disk, and the log."
	case CodeServerBehind:
		p.Say, p.About = "The store is applying its journal", "Commands do not wait for that."
	case CodeVerifying:
		p.Say, p.About = "The store is checking its data", "Commands do not wait for that."
	case CodeInspecting:
		p.About = "Records may have been lost, so the store looks for damaged collections."
	case CodeValuesCorrupt:
		p.About = "The log names the keys. Overwrite or delete them, and then run dsctl scrub."
	case CodeCollectionDamaged:
		p.About = "Parts of the data were lost" + damageAdvice
	}
	return []Problem{p}
}

// describeSafety returns the verdict of a container without problems: which accidents its data survives.
func (r *Report) describeSafety(facts *ContainerFacts) (say, about string) {
	if r.Has(CodeDataTemporary) {
		return "The store runs, but its data is temporary", "It has no volume that lasts."
	}
	say, about = "Every write is on disk", "The data survives a crash or a power loss. "
	if facts.Durability != wire.DurabilityAlways {
		say = "Writes are synced after their reply"
		about = "The data survives a crash, but with --durability " + facts.Durability.String() +
			", a power loss takes the latest writes. "
	}
	if kind := facts.OffSite.Kind; kind == OffSiteBucket || kind == OffSiteBackup {
		return say, about + "If the disk is lost, the off-site copy remains."
	}
	return say, about + "If the disk is lost, only a copy elsewhere can bring the data back."
}

// listCapacityProblems names the resources that are exhausted, or will be soon.
func (r *Report) listCapacityProblems(s *status.ServerStatus) (list []Problem) {
	refuses := r.Has(CodeWritesFail) || s.Room != wire.CapacityAvailable
	// A refusal may precede the heartbeat that shows its cause. Only the disk can fill up that fast.
	lacksMemory := s.Memory >= nearlyFullPermille && s.Memory > s.Disk
	add := func(resource string, permille uint16, exhausted bool, remedy string) {
		about := "writes that need more space fail. " + remedy
		if exhausted {
			list = append(list, Problem{CodeWritesFail, Failing, resource + " is full", capitalize(about)})
		} else if permille >= nearlyFullPermille {
			list = append(list, Problem{CodeServerFull, Needy, resource + " is nearly full", "Once it is full, " + about})
		}
	}
	diskRemedy := "Free or add disk space, or delete keys."
	if r.Has(CodeInodesLow) {
		diskRemedy = inodeRemedy
	}
	add("The disk", s.Disk, refuses && !lacksMemory, diskRemedy)
	add("The memory for keys", s.Memory, refuses && lacksMemory, "Give the container more memory, or delete keys.")
	return list
}
