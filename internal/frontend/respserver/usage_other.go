//go:build !unix

package respserver

// usage is not known on this system.
func usage() (system, user float64, peak int64) { return 0, 0, 0 }
