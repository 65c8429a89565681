// Package memstore implements replica.Store with in-memory maps, and lets tests control durability.
//
// It is the reference model for valuelog. Applied state lives in the Store, synced state lives in its
// Volume, and a crash keeps only the Volume.
//
//test:norace
package memstore
