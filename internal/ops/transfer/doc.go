// Package transfer owns the way of all keys out of a store, or into one.
//
// A store is read while clients write to it. So it tells the name of each key that changes, and these
// keys are read again, until there are none left. CLIENT PAUSE only makes that end.
//
// Rejected: servers that keep what their log had at a mark. Owed and buffered records would need a second
// way, and a slow reader would fill the disk. Rejected too: to put the old record aside at a key's first
// write, which would have to read.
package transfer
