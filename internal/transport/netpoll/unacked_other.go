//go:build !linux || portable

package netpoll

// Unconfirmed is not known here.
func (s *Socket) Unconfirmed() int { return 0 }
