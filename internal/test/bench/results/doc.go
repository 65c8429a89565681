// Package results owns the figures of a benchmark: what each party did in each of its turns.
package results
