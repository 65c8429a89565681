// Package rows defines the rows of the journal, the router's durable state.
//
// layout.go has their format. Journal writes them and tracks which are synced. Stored decodes them for
// tests.
package rows
