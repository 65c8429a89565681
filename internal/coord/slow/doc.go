// Package slow implements the slow-server detector.
//
// A server becomes slow after missing several deadlines, or after lagging far behind its peers for a while.
// Requests then stop waiting for it. It is trusted again after a period with neither.
//
// Rejected: a shorter deadline in place of the comparison with peers, with which all servers of a busy machine would
// be slow.
package slow
