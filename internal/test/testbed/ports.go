package testbed

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
)

// FreePort picks ports below the kernel's ephemeral range. An outgoing connection could take an ephemeral
// port before the process listens on it.
const firstPort, lastPort = 10_000, 32_000

// reservations holds a UDP socket for each port that FreePort has returned. The socket leaves the TCP port
// usable, and keeps FreePort from returning it again, in any process, until this process ends.
var reservations sync.Map

// FreePort returns an unused loopback address.
func FreePort() netip.AddrPort {
	var err error
	for range lastPort - firstPort {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(firstPort+rand.IntN(lastPort-firstPort)))
		if err = reservePort(addr); err == nil {
			return addr
		}
	}
	panic(fmt.Sprint("testbed: no port is free: ", err))
}

func reservePort(addr netip.AddrPort) error {
	reservation, err := net.ListenPacket("udp4", addr.String())
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp4", addr.String())
	if err != nil {
		return errors.Join(err, reservation.Close())
	}
	reservations.Store(addr, reservation)
	return listener.Close()
}
