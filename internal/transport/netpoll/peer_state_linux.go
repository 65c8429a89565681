package netpoll

import (
	"time"

	"golang.org/x/sys/unix"
)

// CanInspectPeers reports whether the kernel tells what PeerState needs. That of gVisor does not.
func CanInspectPeers() bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return true // a lack of descriptors says nothing about the kernel
	}
	defer unix.Close(fd)
	_, queueErr := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	_, infoErr := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return queueErr == nil && infoErr == nil
}

func inspectPeer(fd int) PeerState {
	unacked, queueErr := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	unsent, _ := unix.IoctlGetInt(fd, unix.SIOCOUTQNSD)
	state := PeerState{UnackedBytes: unacked, UnsentBytes: unsent, Reset: wasReset(fd)}
	info, infoErr := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if queueErr == nil && infoErr == nil {
		state.Silence = measureSilence(info, unacked)
		state.InputAge = time.Duration(info.Last_data_recv) * time.Millisecond
	}
	return state
}

// measureSilence returns PeerState.Silence. While output is queued, the kernel sends no keepalive probes. It sends
// data or window probes instead, at intervals that double up to two minutes. So a single lost window probe does not count.
func measureSilence(info *unix.TCPInfo, unackedBytes int) time.Duration {
	millis := min(info.Last_ack_recv, info.Last_data_recv)
	dataUnanswered := info.Unacked > 0 && info.Last_data_sent < millis
	probesUnanswered := info.Probes > 1
	if unackedBytes > 0 && !dataUnanswered && !probesUnanswered {
		return 0
	}
	return time.Duration(millis) * time.Millisecond
}

// probePeer ignores errors, since a Unix socket has none of the options.
//
// Rejected: TCP_USER_TIMEOUT, which also ends the connection of a live peer that does not read.
func probePeer(fd int, on bool) {
	interval := restingInterval
	if on {
		interval = ProbeInterval
	}
	seconds := int(interval / time.Second)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, probeCount)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, seconds)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds) // last, since it restarts the timer
}

// wasReset reports whether a connection has lost its peer. For TCP, unlike SO_ERROR, the result survives a read or
// write. A Unix socket keeps its peer's name, so only its pending error shows that output was left unread.
func wasReset(fd int) bool {
	_, err := unix.Getpeername(fd)
	if err == unix.ENOTCONN {
		return true
	}
	polled := []unix.PollFd{{Fd: int32(fd)}}
	_, _ = unix.Poll(polled, 0)
	return polled[0].Revents&unix.POLLERR != 0
}

func countPackets(fd int) PacketCounts {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return PacketCounts{}
	}
	lost := info.Total_retrans - info.Dsack_dups
	return PacketCounts{Sent: info.Data_segs_out, Lost: lost, Stuck: info.Retransmits > 0}
}
