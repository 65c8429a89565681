package replica

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Fetch collects the disk reads that a request needs. On a cache miss the store adds a read function, which
// runs outside the store lock, so that the miss delays only its own request.
type Fetch struct {
	values  []fetchedValue
	missing int // number of values not read yet
}

type fetchedValue struct {
	at    uint64
	read  func() ([]byte, error) // nil once it has run
	value []byte
	err   error
}

// Add registers a read. at must identify the value uniquely over the store's lifetime.
func (f *Fetch) Add(at uint64, read func() ([]byte, error)) {
	f.values = append(f.values, fetchedValue{at: at, read: read})
	f.missing++
}

// HasRun reports whether any value has been read.
func (f *Fetch) HasRun() bool { return len(f.values) > f.missing }

// Get returns the result of the read registered under at. found is false if no such read has run.
func (f *Fetch) Get(at uint64) (value []byte, found bool, err error) {
	for i := range f.values {
		if v := &f.values[i]; v.at == at && v.read == nil {
			return v.value, true, v.err
		}
	}
	return nil, false, nil
}

// Run performs the pending reads. It may run concurrently with calls to the store and the session.
func (f *Fetch) Run() {
	for i := range f.values {
		if v := &f.values[i]; v.read != nil {
			v.value, v.err = v.read()
			v.read = nil
		}
	}
	f.missing = 0
}

// dropFinished frees the values that have been read.
func (f *Fetch) dropFinished() {
	f.values = slices.DeleteFunc(f.values, func(v fetchedValue) bool { return v.read == nil })
}

// DeferredRequest is a request that waits for values from disk. Call Run on another goroutine, then pass
// the request to Session.Resume.
type DeferredRequest struct {
	Fetch
	frame wire.Frame
}

// deferRequest sets a request aside, without a response, until its values have been read.
func (s *Session) deferRequest(f *wire.Frame) {
	if f.Type == wire.Read { // its value has moved, and a key that is often written would leave any number of them
		s.fetch.dropFinished()
	}
	l := &DeferredRequest{Fetch: s.fetch, frame: *f}
	l.frame.Key, l.frame.Value, l.frame.Uses = bytes.Clone(f.Key), nil, false
	s.deferred, s.fetch = append(s.deferred, l), Fetch{}
}

// TakeDeferred returns the requests deferred since the last call. Later requests may get their responses
// first.
func (s *Session) TakeDeferred() []*DeferredRequest {
	l := s.deferred
	s.deferred = nil
	return l
}

// Resume handles a deferred request from the start, using the fetched values. The response therefore
// reflects the current records, as if the request had arrived later. If a value has moved meanwhile, the
// request is deferred again.
func (s *Session) Resume(l *DeferredRequest, out *Responses) {
	s.assertCurrent()
	s.fetch = l.Fetch
	again := s.handleRead
	switch l.frame.Type {
	case wire.List:
		again = s.handleList
	case wire.Verify:
		again = s.handleVerify
	}
	if err := again(&l.frame, out); err != nil {
		panic("replica: a deferred request failed validation: " + err.Error())
	}
	s.fetch = Fetch{}
}
