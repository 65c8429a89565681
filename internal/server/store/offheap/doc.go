// Package offheap owns memory that the garbage collector does not know of.
package offheap
