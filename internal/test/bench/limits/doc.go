// Package limits finds how much of each kind of work a container with a memory limit completes. It is the command
// "bench limits", which docs/reference/benchmarks.md describes.
package limits
