// Package heaproom frees garbage before an allocation that is large for the memory limit. The Go runtime starts a
// collection only after the allocation, and the kernel may kill the process before that has ended.
package heaproom
