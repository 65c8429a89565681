package respserver

// reservedFiles is how many file descriptors are reserved for the rest of the router, capped at half of the
// limit. The journal uses up to 1,000, and connections to the server port up to 512. Without the reserve, a
// server that goes down would stop all writes.
const reservedFiles = 2048

// MaxClientsByFileLimit returns how many client connections the open file limit allows. It reads the limit
// each time, since it can change.
func MaxClientsByFileLimit() int {
	limit := maxOpenFiles()
	return max(1, limit-min(reservedFiles, limit/2))
}
