// Package offheap allocates memory outside the Go heap, invisible to the garbage collector.
package offheap
