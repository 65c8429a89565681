// Package resptest provides a fake of the router's core, for tests of sessions and as a reference model.
//
// Core is an in-memory map that responds to every request at once. FormatReply formats responses for
// comparison in tests.
package resptest
