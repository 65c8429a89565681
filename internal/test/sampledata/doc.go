// Package sampledata writes and checks the data of every type that sample volumes hold since release 0.3.0.
//
// Samples are never regenerated, so the existing data sets must not change. Add a set for a new type.
package sampledata
