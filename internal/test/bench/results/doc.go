// Package results stores, formats and compares benchmark measurements.
package results
