package campaign

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
)

// describeDivergence explains why the store has not converged. It lists every server, each key that has a
// hint or differing replicas, and each pending call.
func (hl *healer) describeDivergence() string {
	rt := hl.w.Router
	lines := []string{fmt.Sprintf("%+v", hl.internals().Vitals())}
	if err := hl.internals().Idle(); err != nil {
		lines = append(lines, fmt.Sprintf("in progress: %v", err))
	}
	for _, s := range rt.Servers() {
		slow := ""
		if s.Slow {
			slow = ", slow"
		}
		lines = append(lines, fmt.Sprintf("server %d is %s%s, with %d hinted keys and %d dirty partitions", s.Number, s.State, slow, s.Owed, s.Dirty))
	}
	for i := range hl.p.Keys {
		if s := hl.describeKey(&hl.p.Keys[i]); s != "" {
			lines = append(lines, s)
		}
	}
	for _, c := range hl.calls.history.Calls {
		if c.Pending() {
			lines = append(lines, "not answered: "+c.String())
		}
	}
	return strings.Join(lines, "\n  ")
}

// describeKey describes a key's hint and replicas. It returns "" if there is no hint and the replicas
// agree.
func (hl *healer) describeKey(k *Key) string {
	var held []string
	hint := hl.hint(k)
	hinted, first := hint.Head.Exists(), kv.Head{}
	differ := hinted
	for i, n := range hl.w.Holders(k.partition()) {
		srv := hl.w.Servers[n]
		if !srv.Alive() {
			held = append(held, fmt.Sprintf("server %d is down", n))
			continue
		}
		h, _ := srv.Store().Head(k.DB, k.Name)
		if i == 0 {
			first = h
		}
		text := fmt.Sprintf("server %d holds %s", n, hl.w.Head(h))
		if srv.IsCorrupt(k.DB, k.Name) {
			text, differ = text+", corrupt", true
		}
		differ = differ || h != first || hl.isDirty(n, k)
		if hl.isDirty(n, k) {
			text += ", partition dirty"
		}
		held = append(held, text)
	}
	if !differ {
		return ""
	}
	s := fmt.Sprintf("%s (%s, partition %d): %s", k.Name, k.Class, k.partition(), strings.Join(held, "; "))
	if hinted {
		s += fmt.Sprintf("; the journal has a hint of %s for replicas %03b, with its record: %v", hl.w.Head(hint.Head), hint.Owed, hint.Record)
	}
	return s
}
