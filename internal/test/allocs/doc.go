// Package allocs measures heap allocation, for tests that bound the use of memory.
package allocs
