package campaign

import "github.com/distributedstorage/ds/internal/test/sim/serverdisk"

// The storage engines for the servers' volumes and the router's journal: an in-memory model, or the
// production engine on a simulated disk.
const (
	engineModel   = "model"
	engineDurable = "durable"
)

// One run in durableOneIn uses the production engine on the servers, which makes it 2 to 3 times slower.
const durableOneIn = 28

// One run in journalOneIn uses the production journal.
const journalOneIn = 48

// drawEngine chooses the storage engines.
func (p *Params) drawEngine() {
	p.Engine, p.Journal = engineModel, engineModel
	if p.stream(0xd15c).IntN(durableOneIn) == 0 {
		p.Engine = engineDurable
	}
	if p.stream(0x10a7).IntN(journalOneIn) == 0 {
		p.Journal = engineDurable
	}
}

// useEngines installs the production engines that the plan asks for.
func (r *run) useEngines() {
	if r.p.Journal == engineDurable {
		r.journals.NextFailure = uint32(r.p.Seed)
		r.w.UseJournal(&r.journals)
	}
	if r.p.Engine == engineDurable {
		r.w.UseEngine(&r.disks)
	}
}

// closeEngine stops the server engines' background work and counts the states that they reached.
func (r *run) closeEngine() {
	if r.p.Engine != engineDurable {
		return
	}
	for _, s := range r.w.Servers {
		s.Disk = serverdisk.Faults{}
		s.Kill()
	}
	d := &r.disks
	r.out.Seen[stateCheckpoint] += uint32(d.Checkpoints)
	r.out.Seen[stateSegmentReused] += uint32(d.Reused)
	r.out.Seen[stateCutInside] += uint32(d.CutInside)
	r.out.Seen[stateCutOpen] += uint32(d.CutOpen)
	r.out.Seen[stateTornLog] += uint32(d.Torn)
	r.out.Seen[stateFileCorrupted] += uint32(d.Corrupted)
	r.out.Seen[stateReadError] += uint32(d.ReadErrors)
}

// closeJournal stops the journals' background work and counts the states that they reached.
func (r *run) closeJournal() {
	d := &r.journals
	d.Close()
	for s, n := range map[state]int{
		stateJournalCut: d.Cut, stateJournalTorn: d.Torn, stateJournalReopened: d.Reopened, stateJournalCached: d.Cached, stateJournalFull: d.Full,
	} {
		r.out.Seen[s] += uint32(n)
	}
}
