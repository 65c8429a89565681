// Package prefetch starts loading memory into the CPU cache. Unlike a load, a prefetch does not hold up the
// instructions after it, so the cache misses of a batch overlap. It has no other effect, and never faults.
package prefetch
