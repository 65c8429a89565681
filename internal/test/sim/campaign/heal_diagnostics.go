package campaign

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// describeDivergence explains why the store has not converged. It lists every server, each key that has a
// hint or differing replicas, and each pending call.
func (r *run) describeDivergence() string {
	rt := r.w.Router
	lines := []string{fmt.Sprintf("%+v", r.internals().Vitals())}
	if err := r.internals().Idle(); err != nil {
		lines = append(lines, fmt.Sprintf("under way: %v", err))
	}
	for _, s := range rt.Servers() {
		slow := ""
		if s.Slow {
			slow = ", slow"
		}
		lines = append(lines, fmt.Sprintf("server %d is %s%s, owed %d keys and %d partitions", s.Number, s.State, slow, s.Owed, s.Dirty))
	}
	for i := range r.p.Keys {
		if s := r.describeKey(&r.p.Keys[i]); s != "" {
			lines = append(lines, s)
		}
	}
	for _, c := range r.history.Calls {
		if c.Pending() {
			lines = append(lines, "not answered: "+c.String())
		}
	}
	return strings.Join(lines, "\n  ")
}

// describeKey describes a key's hint and replicas. It returns "" if there is no hint and the replicas
// agree.
func (r *run) describeKey(k *Key) string {
	var held []string
	hint := r.hint(k)
	hinted, first := hint.Head.Exists(), kv.Head{}
	differ := hinted
	for i, n := range r.w.Holders(k.partition()) {
		srv := r.w.Servers[n]
		if !srv.Alive() {
			held = append(held, fmt.Sprintf("server %d is down", n))
			continue
		}
		h, _ := srv.Store().Head(k.DB, k.Name)
		if i == 0 {
			first = h
		}
		text := fmt.Sprintf("server %d holds %s", n, r.w.Head(h))
		if srv.Rotten(k.DB, k.Name) {
			text, differ = text+", rotten", true
		}
		differ = differ || h != first || r.isDirty(n, k)
		if r.isDirty(n, k) {
			text += ", owed the partition"
		}
		held = append(held, text)
	}
	if !differ {
		return ""
	}
	s := fmt.Sprintf("%s (%s, partition %d): %s", k.Name, k.Class, k.partition(), strings.Join(held, "; "))
	if hinted {
		s += fmt.Sprintf("; the journal owes %s to copies %03b, its record is there: %v", r.w.Head(hint.Head), hint.Owed, hint.Record)
	}
	return s
}

// isDirty reports whether the journal flags the key's partition as dirty for server n.
func (r *run) isDirty(n placement.Server, k *Key) bool { return r.internals().Dirty(n, k.partition()) }
