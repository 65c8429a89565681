package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// A crash leaves an unacknowledged write only in the journal, with a hint for a dirty replica. The hint is
// replayed. The other replica is authoritative and lacks the key, so the write is deleted. The router
// crashes again before it has synced the removal of the hint. If it then serves the key from that hint, the
// key must stay.
func TestDeleteWaitsForHintRemoval(t *testing.T) {
	s := newHarness(t, nil)
	key, clean, dirty := string(s.KeyAt("k", 0, 0)), s.Servers[0], s.Servers[1]
	get := func() string {
		s.runCommand(command.Get, key, nil, command.Args{})
		tag := s.tag
		s.Pass(3000)
		return s.answers[tag]
	}
	crash := func() {
		s.Router.Kill()
		clean.Kill()
		dirty.Kill()
		clean.Release()
		s.Router.HoldSync = false
		must(s.Router.Start())
	}
	dirty.Kill()
	dirty.Wipe()
	clean.HoldIn = true
	s.Settle()
	s.runCommand(command.Set, key, []byte("v"), command.Args{})
	crash()

	must(clean.Start())
	s.Pass(3000)
	must(dirty.Start())
	s.Settle()
	clean.HoldIn = true // so the partition stays dirty
	s.OnEvent = func(e step.Event) { s.Router.HoldSync = s.Router.HoldSync || e.Kind == step.EventEarlyCorrection }
	s.Pass(200)
	s.OnEvent = nil
	s.runCommand(command.Get, key, nil, command.Args{})
	clean.Release()
	get()
	crash()

	first := get()
	must(clean.Start())
	must(dirty.Start())
	s.Pass(3000)
	if then := get(); then != first {
		t.Errorf("the key is %s, and then %s", first, then)
	}
}
