// Package stories contains scenario tests that run a complete in-process store through failures, restarts
// and recovery.
package stories
