// Package schedule generates the fault schedule of a chaos scenario from a seed.
package schedule
