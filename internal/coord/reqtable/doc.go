// Package reqtable implements the request table: the router's in-memory index of writes that some replica
// has missed.
//
// Each entry is a hint (hinted handoff). A key has at most one, which names the version and the replicas
// that lack it. There may be millions of entries, so they are packed: one with a 16-byte key takes 56
// bytes.
package reqtable
