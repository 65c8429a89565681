package replica

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Fetch is the values that a request needs from the disk. A store that finds one missing in memory says
// how to read it. That is done beside the store, so that nobody waits but who asked.
type Fetch struct {
	values  []fetched
	missing int // how many of them were not read
}

type fetched struct {
	at    uint64
	read  func() ([]byte, error) // nil once it was
	value []byte
	err   error
}

// Want adds a value. at tells it from all others that the store ever had.
func (f *Fetch) Want(at uint64, read func() ([]byte, error)) {
	f.values = append(f.values, fetched{at: at, read: read})
	f.missing++
}

// Ran tells that values were read, at some time before.
func (f *Fetch) Ran() bool { return len(f.values) > f.missing }

// Get gives what reading a value came to; false if it was not read.
func (f *Fetch) Get(at uint64) (value []byte, found bool, err error) {
	for i := range f.values {
		if v := &f.values[i]; v.at == at && v.read == nil {
			return v.value, true, v.err
		}
	}
	return nil, false, nil
}

// Run reads what is wanted. It may run beside all other calls.
func (f *Fetch) Run() {
	for i := range f.values {
		if v := &f.values[i]; v.read != nil {
			v.value, v.err = v.read()
			v.read = nil
		}
	}
	f.missing = 0
}

// Late is a request that waits for values from the disk. Run it, beside the session, and then give it
// to Again.
type Late struct {
	Fetch
	frame wire.Frame
}

// later leaves a request to be handled again. There is no answer yet.
func (s *Session) later(f *wire.Frame) {
	l := &Late{Fetch: s.fetch, frame: *f}
	l.frame.Key, l.frame.Value, l.frame.Uses = bytes.Clone(f.Key), nil, false
	s.late, s.fetch = append(s.late, l), Fetch{}
}

// Late gives the requests since the last call that wait for the disk. Others are answered before them.
func (s *Session) Late() []*Late {
	l := s.late
	s.late = nil
	return l
}

// Again handles a request from the beginning, with the values that were read. So its answer tells what
// the records are now, as if the request had come later. If a value has moved meanwhile, the request is
// late once more.
func (s *Session) Again(l *Late, out *Answers) {
	s.assertCurrent()
	s.fetch = l.Fetch
	again := s.read
	switch l.frame.Type {
	case wire.List:
		again = s.list
	case wire.Verify:
		again = s.verify
	}
	if err := again(&l.frame, out); err != nil {
		panic("replica: a request was right, and is not any more: " + err.Error())
	}
	s.fetch = Fetch{}
}
