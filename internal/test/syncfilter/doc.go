// Package syncfilter intercepts the syncs of a thread, and of the programs that it starts, with a seccomp
// filter. It needs Linux, and no privilege.
//
// A filter is permanent. Of several filters, the kernel obeys the strictest one: syncs that [Skip] completes
// reach neither [Notify] nor the filter of strace.
package syncfilter
