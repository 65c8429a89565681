package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// TestCorruptLastCopyIsCollected wipes one replica of a page and corrupts the other, and the router crashes.
// The page must stay while its collection exists. Once that is gone, the store must converge.
func TestCorruptLastCopyIsCollected(t *testing.T) {
	for _, line := range []string{"del list", "set list string", "pexpire list 1"} {
		x := newPagedWorld(func(c *step.Config) { c.CollectMillis = 3000 })
		x.Pass(2000)
		record := x.listRecord()
		page := tree.Page{Tree: tree.Of(record), ID: tree.Roots(record)[0]}.Key()
		holders := x.Holders(kv.HashKey(kv.Pages, page).Partition())
		corrupt, wiped := x.Servers[holders[0]], x.Servers[holders[1]]
		corrupt.store.Corrupt(kv.Pages, page)
		wiped.Kill()
		wiped.Wipe()
		x.Router.Kill()
		must(x.Router.Start())
		must(wiped.Start())
		if x.Pass(10_000); x.Router.Vitals().Converged || !corrupt.IsCorrupt(kv.Pages, page) {
			t.Fatal("the store hides or removes a corrupt page that is in use")
		}
		x.send(line)
		x.awaitReply()
		if x.Pass(10_000); !x.Router.Vitals().Converged {
			t.Errorf("after %q the store has not converged: %+v", line, x.Router.Vitals())
		}
		x.Close()
	}
}
