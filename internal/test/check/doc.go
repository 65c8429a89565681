// Package check verifies a client history and a final state against the store's guarantees.
//
// It shares no code with the store. The rules are:
//
//	NOLOSS  every acknowledged write is in the final state of every replica, unless the
//	        key has a newer write that was acknowledged or has an unknown outcome
//	FRESH   each key is a linearizable register
//	NOGHOST no read returns a value that was never written, or whose write was rejected
//	CONV    all replicas of a key are equal, with no pending hints or buffered writes
//	LIVE    keys whose servers are all healthy are served in time, despite other faults
//
// "In time" is 1.5 s. The store's own timeout for a replica is 500 ms, and such a key should never have to
// wait for it. The additional second allows for a machine that runs clients, router, servers and Docker at
// once. Stalls of the machine itself extend the bound.
//
// Clients never retry, and never write the same value twice. Half of the writes go to keys that are written
// only once, so that no later write can hide a loss.
package check
