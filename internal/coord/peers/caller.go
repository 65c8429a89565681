package peers

import "github.com/distributedstorage/ds/internal/kv/wire"

// Caller is a part of the core that asks servers. What it asks is a Call, and comes back to it in one
// of these ways.
type Caller interface {
	// Answered takes the answer. It may come after Late, but not after GiveUp or Gone.
	Answered(t *Call, s *Server, f *wire.Frame)
	// Late says that the call is past its deadline, or that its server has just become slow
	// (expired is false). Who can go on without the answer does so, and lets go of the call.
	Late(t *Call, s *Server, expired bool)
	// GiveUp says that the call has taken so long that clients who wait for it must be told.
	GiveUp(t *Call, s *Server)
	// Gone says that no answer will come, since the connection has ended.
	Gone(t *Call, s *Server)
}

// Patient is an Asker that waits as long as the connection lasts, and loses nothing if it ends.
type Patient struct{}

// Late implements Asker.
func (Patient) Late(*Call, *Server, bool) {}

// GiveUp implements Asker.
func (Patient) GiveUp(*Call, *Server) {}

// Gone implements Asker.
func (Patient) Gone(*Call, *Server) {}

// FlushAnswers takes the word of servers that they have a flush on their disk.
type FlushAnswers struct{ Patient }

// Answered implements Asker.
func (FlushAnswers) Answered(_ *Call, s *Server, f *wire.Frame) {
	s.Confirm(f.Sequence)
	s.FlushOwed--
}
