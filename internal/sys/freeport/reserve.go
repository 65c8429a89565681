package freeport

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
)

// The ports lie below the kernel's ephemeral range, from which any other socket could take them.
const firstPort, lastPort = 10_000, 32_000

// Reserve returns an unused loopback address. No process gets it from Reserve again until the reservation is
// closed. The reservation is a UDP socket, which leaves the TCP port usable.
func Reserve() (addr netip.AddrPort, reservation io.Closer, err error) {
	for range lastPort - firstPort {
		addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(firstPort+rand.IntN(lastPort-firstPort)))
		if reservation, err = reservePort(addr); err == nil {
			return addr, reservation, nil
		}
	}
	return addr, nil, fmt.Errorf("no port is free: %w", err)
}

func reservePort(addr netip.AddrPort) (io.Closer, error) {
	reservation, err := net.ListenPacket("udp4", addr.String())
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp4", addr.String())
	if err != nil {
		return nil, errors.Join(err, reservation.Close())
	}
	return reservation, listener.Close()
}
