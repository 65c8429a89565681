package health

import "strings"

// A new store may have replaced one whose volumes are lost. If it served data, clients would take their keys for
// deleted, and its first write would prevent a take-over. So it serves none until its archiver has accepted the archive.

// ForeignArchive is in the error of an archiver that has refused another store's archive.
const ForeignArchive = "is the archive of another store"

// NewStore has the facts about a store with an archive that has not served data since its start.
type NewStore struct {
	Location string         // of the archive, as configured
	Archive  *ArchiveStatus // nil if a client has stopped the archive
	Role     Role

	HasKeys   bool  // it is known to have a key, or to have had one
	Restoring bool  // dsctl has begun a restore, and none has finished
	Unready   error // see Verdict.Unready; the servers that are missing may have keys
	// IsSuspect means that the journal is new, or that its archive had no restore point at the previous run either.
	IsSuspect bool
	HasWaited bool // commands have waited for as long as they may
}

// NewStoreVerdict says what happens to commands on data. With the zero value they run.
type NewStoreVerdict struct {
	Waits   bool // they wait, and otherwise fail with the problem
	Problem Problem
}

// Serves reports whether commands on data run.
func (v NewStoreVerdict) Serves() bool { return v == NewStoreVerdict{} }

// Explain returns the problem as one line.
func (v NewStoreVerdict) Explain() string { return v.Problem.Say + ". " + v.Problem.About }

// IsAccepted reports whether the store's archiver has found the archive at a location empty, or the store's own. It
// reports neither a restore point nor a base before that. s may be nil.
func (s *ArchiveStatus) IsAccepted(location string) bool {
	return s != nil && s.isAt(location) && (s.Newest != 0 || s.Base)
}

// Judge decides whether the store serves data.
func (n *NewStore) Judge() NewStoreVerdict {
	location, a := printable(n.Location), n.Archive
	refuse := func(say, about string) NewStoreVerdict {
		return NewStoreVerdict{Problem: Problem{CodeNewStore, Failing, say, about}}
	}
	switch {
	case a == nil, n.Role != RolePrimary:
		return NewStoreVerdict{}
	case n.Restoring:
		return refuse("This new store is being restored",
			`It serves data once "dsctl restore" has finished. If that was interrupted, run it again with --missing. `+
				`To serve only the keys that have arrived, run "dsctl archive stop".`)
	case n.HasKeys, a.IsAccepted(n.Location):
		return NewStoreVerdict{}
	case n.Unready == nil && strings.Contains(a.Error, ForeignArchive):
		return refuse("This store is new, but its archive has the data of another store",
			`It serves no data until you choose. If it replaces that store, run "dsctl restore `+location+` --take-over". `+
				`To make it a standby of that store, run "dsctl standby start". `+
				`To begin empty, restart it with a new prefix or directory in --archive (DS_ARCHIVE).`)
	case !n.HasWaited:
		return NewStoreVerdict{Waits: true, Problem: Problem{CodeNewStore, Healing, "The store is checking its archive",
			"Commands on data wait until it knows that " + location + " has no data of another store."}}
	case n.Unready != nil && !n.IsSuspect:
		return NewStoreVerdict{}
	}
	return refuse("This store has yet to check its archive",
		"It knows of no key, so it serves no data until it has seen that "+location+" is empty or its own. "+n.explainDelay())
}

func (n *NewStore) explainDelay() string {
	const remedy = "Repair the access to the archive, or restart the store with another --archive (DS_ARCHIVE), or with none."
	switch {
	case n.Unready != nil:
		return "That needs its servers: " + strings.TrimSuffix(printable(n.Unready.Error()), ".") + "."
	case n.Archive.Error == "":
		return remedy + " The archive has not responded yet."
	}
	return remedy + " The archiver reports: " + n.Archive.describeError()
}

// AddNewStore adds the problem of a store that withholds its data.
func (r *Report) AddNewStore(v NewStoreVerdict) {
	if !v.Serves() {
		r.Add(v.Problem)
	}
}
