package check

// Replica is the state of a key on one server after all faults were healed.
type Replica struct {
	Server      int
	Known       bool   // the server reported its version
	HintPending bool   // the store has a pending hint for this server and key
	Version     string // ms.counter.router
	Kind        string // live, tombstone, none
	Checksum    string
	Value       string // read while no other server was up; "" if absent
	Fault       string // the read error, if any
}

// Key is the final state of a key.
type Key struct {
	Replicas []Replica
	Buffered bool
}

// Final is the final state of every key that was touched.
type Final map[string]Key
