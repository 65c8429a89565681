//go:build linux

package delay

import (
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/volume"
)

// account holds the writes of one volume that have been charged to its limit.
type account struct {
	usage      volume.Usage
	read, paid time.Duration // the time of that reading, and the time at which the limit has allowed those writes
}

// chargeVolume returns the time at which the limit has allowed all writes to the volume that holds a thread's file.
// It returns 0 for a file elsewhere.
func (s *server) chargeVolume(thread, fd uint32) time.Duration {
	device, err := volume.FindDevice(fmt.Sprintf("/proc/%d/fd/%d", thread, fd))
	if err != nil {
		return 0
	}
	usage, err := volume.ReadUsage(device)
	if err != nil {
		return 0
	}
	a, known := s.accounts[device]
	if known {
		a.paid = max(a.paid, a.read) + usage.Since(a.usage).Duration(s.Limit)
	}
	s.accounts[device] = account{usage, s.now(), a.paid}
	return a.paid
}
