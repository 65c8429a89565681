// Package timeline records the faults of a chaos run and the store's state over time.
package timeline
