//go:build !unix

package respserver

// resourceUsage returns zeros: the values are unavailable on this platform.
func resourceUsage() (system, user float64, peak int64) { return 0, 0, 0 }
