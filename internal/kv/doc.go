// Package kv defines the data model: keys, versions, records and checksums.
//
// A record is a versioned value or tombstone (a delete marker). Its head holds all metadata except the
// value, which is enough to order two records of a key. The record with the higher version wins on every
// replica.
//
// A ninth Type needs a format change. All eight numbers are in use, and Head, reqtable.Slot and
// keydir.packKind each pack them in their own way.
package kv
