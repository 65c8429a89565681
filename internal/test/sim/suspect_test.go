package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// A crash leaves a write in the journal alone, owed to a copy that is marked. That is paid. The other copy
// vouches that there is no key, so the write is deleted: nobody was told of it. The router crashes again
// before it has synced the end of the note. If it answers from that note then, the key must stay.
func TestDeleteWaitsForTheEndOfItsNote(t *testing.T) {
	s := newSteps(t, nil)
	key, clean, marked := string(s.KeyAt("k", 0, 0)), s.Servers[0], s.Servers[1]
	get := func() string {
		s.one(command.Get, key, nil, command.Args{})
		tag := s.tag
		s.Pass(3000)
		return s.answers[tag]
	}
	crash := func() {
		s.Router.Kill()
		clean.Kill()
		marked.Kill()
		clean.Release()
		s.Router.HoldSync = false
		must(s.Router.Start())
	}
	marked.Kill()
	marked.Wipe()
	clean.HoldIn = true
	s.Settle()
	s.one(command.Set, key, []byte("v"), command.Args{})
	crash()

	must(clean.Start())
	s.Pass(3000)
	must(marked.Start())
	s.Settle()
	clean.HoldIn = true // so the mark stays
	s.OnEvent = func(e step.Event) { s.Router.HoldSync = s.Router.HoldSync || e.Kind == step.EventEarlyCorrection }
	s.Pass(200)
	s.OnEvent = nil
	s.one(command.Get, key, nil, command.Args{})
	clean.Release()
	get()
	crash()

	first := get()
	must(clean.Start())
	must(marked.Start())
	s.Pass(3000)
	if then := get(); then != first {
		t.Errorf("the key is %s, and then %s", first, then)
	}
}
