// Package storetest provides the conformance, crash and differential tests that every implementation of
// replica.Store must pass.
package storetest
