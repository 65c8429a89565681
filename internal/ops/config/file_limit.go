package config

import (
	"fmt"
	"math"
	"strconv"
)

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

// AllowedClients returns the connection limit in effect: the setting, capped by the open file limit.
func (r *Router) AllowedClients() int { return min(r.MaxClients, MaxClientsByFileLimit()) }

// clientLimit returns the value of CONFIG's maxclients, which must fit into the open file limit.
func (r *Router) clientLimit() value {
	v := number(&r.MaxClients, 1, math.MaxUint32)
	set := v.set
	v.inEffect = func() string { return strconv.Itoa(r.AllowedClients()) }
	v.set = func(text string) string {
		n, _ := strconv.ParseInt(text, 10, 64) // set reports other errors
		if limit := MaxClientsByFileLimit(); n > int64(limit) && n <= math.MaxUint32 {
			return fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", limit)
		}
		return set(text)
	}
	return v
}
