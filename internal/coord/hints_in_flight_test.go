package coord

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// The hints of a transaction in progress do not make a server behind. The hints of a missed write do.
func TestOnlyMissedWritesMakeAServerBehind(t *testing.T) {
	q := newQueueRig(t)
	check := func(when string, want status.State) {
		t.Helper()
		q.deliver(step.Input{Kind: step.InRequest, Op: step.OpServers, Conn: 'z'})
		hinted := 0
		for i := range q.core.peers.Servers {
			if s := &q.core.peers.Servers[i]; s.Owed > 0 {
				if hinted++; s.State != want {
					t.Errorf("%s: server %d is %s, want %s", when, i, s.State, want)
				}
			}
		}
		if hinted == 0 {
			t.Errorf("%s: no server has a hint", when)
		}
	}
	q.deliver(q.input("a mset x 1 y 2"))
	for len(q.due) > 0 && q.core.hints.Table.Len() == 0 {
		q.respond(len(q.due))
	}
	check("before the journal sync", status.InSync)
	q.respond(len(q.due))
	check("before the acknowledgements", status.InSync)
	q.act([]string{"down"})
	q.settle()
	q.act([]string{"up"})
	check("after an outage", status.Behind)
}
