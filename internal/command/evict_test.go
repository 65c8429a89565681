package command

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

// Evict deletes the selected version of a record, but not a newer one.
func TestEvict(t *testing.T) {
	held := kv.Head{Kind: kv.Live, Version: kv.Version{Seq: 7}}
	for version, evicted := range map[int64]bool{6: false, 7: true} {
		var r Record
		r.Begin(&held, nil)
		was := r.Before()
		a := Args{N: version}
		reply := Evict.Run(&r, &a, &Env{})
		if r.Live == evicted || (reply.N == 1) != evicted {
			t.Errorf("version %d: live = %v, reply = %d", version, r.Live, reply.N)
		}
		change := Evict.Change(&a, was, &r, false)
		if events := change.Events(nil); evicted && (len(events) != 1 || events[0] != Event{'e', "evicted"}) || !evicted && len(events) > 0 {
			t.Errorf("version %d: %v", version, events)
		}
	}
	var written Record
	written.Begin(&held, nil)
	written.put([]byte("new"), 0, &Env{})
	if Evict.Run(&written, &Args{N: 7}, &Env{}); !written.Live {
		t.Error("evicted a record that was written in the same round")
	}
}
