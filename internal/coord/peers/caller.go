package peers

import "github.com/distributedstorage/ds/internal/kv/wire"

// Caller is a component of the core that sends requests to servers. Its methods receive the outcome of each
// Call.
type Caller interface {
	// OnResponse receives the response. It may follow OnLate, but not OnTimeout or OnDisconnect.
	Answered(t *Call, s *Server, f *wire.Frame)
	// OnLate reports that the call has missed its deadline, or that its server has just become slow
	// (expired is false). A caller that can continue without the response does so, and cancels the call.
	Late(t *Call, s *Server, expired bool)
	// OnTimeout reports that the call has taken so long that waiting clients must get a reply.
	GiveUp(t *Call, s *Server)
	// OnDisconnect reports that no response will arrive because the connection has ended.
	Gone(t *Call, s *Server)
}

// NoTimeout is embedded by a Caller that waits as long as the connection lasts, and needs no cleanup when
// it ends.
type Patient struct{}

// OnLate implements Caller.
func (Patient) Late(*Call, *Server, bool) {}

// OnTimeout implements Caller.
func (Patient) GiveUp(*Call, *Server) {}

// OnDisconnect implements Caller.
func (Patient) Gone(*Call, *Server) {}

// FlushCaller receives the servers' acknowledgements that a flush is durable.
type FlushAnswers struct{ Patient }

// OnResponse implements Caller.
func (FlushAnswers) Answered(_ *Call, s *Server, f *wire.Frame) {
	s.Confirm(f.Sequence)
	s.FlushOwed--
}
