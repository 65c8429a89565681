// Package prefetch starts loading memory into the CPU cache. Unlike a load, a prefetch does not hold up the
// instructions after it, so the cache misses of a batch overlap. It has no other effect, and never faults.
//
// The router's core and the servers prefetch the memory that a batch will use, because cache misses dominate a
// pipelined command. The price is a few lines of assembly. Rejected: ordinary loads, few of which overlap.
package prefetch
