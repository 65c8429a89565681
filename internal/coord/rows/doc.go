// Package rows defines the rows of the journal, the router's durable state.
//
// layout.go has their format. Journal writes them and tracks which are synced. The hints of a commit
// group share one row (group.go). Stored decodes rows for tests.
package rows
