package testbed

import (
	"net/netip"
	"sync"

	"github.com/distributedstorage/ds/internal/sys/freeport"
)

// reservations keeps the garbage collector from closing the reservations of FreePort.
var reservations sync.Map

// FreePort returns an unused loopback address, which stays reserved until this process ends.
func FreePort() netip.AddrPort {
	addr, reservation, err := freeport.Reserve()
	if err != nil {
		panic(err)
	}
	reservations.Store(addr, reservation)
	return addr
}
