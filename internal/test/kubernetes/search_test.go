package kubernetes

import (
	"fmt"
	"testing"
	"time"
)

// TestSearch fills the routers' memory limit with an index, and fails over to each kind of router: a follower that
// has kept up, and one that was killed. The volumes are on disk, because a tmpfs counts as the indexer's memory.
func TestSearch(t *testing.T) {
	const (
		chunks = 30_000
		values = "--set image.registry=$REGISTRY,image.tag=1,backup.enabled=false " +
			"--set router.resources.limits.memory=512Mi,router.resources.requests.memory=512Mi " +
			"--set router.storage.className=disk,server.storage.className=disk"
		listRestarts = storePods + `-o json | jq -r '[.items[] | select(.spec.nodeName != "node-2").status.containerStatuses[].restartCount] | add'`
	)
	n := newNamespace(t, "search")
	n.enforceRestricted()
	var c client
	awaitSearch := func(n *namespace) {
		began := time.Now()
		// Only an error that asks for a retry may precede the right answer.
		n.await("searches are answered", "%s | tee answer | grep -vE 'LOADING|NOTSERVING|UNKNOWN|EOF|dial tcp|reset by peer'",
			c.get(fmt.Sprint("search?chunks=", chunks)))
		n.expect("the searches", n.run("cat answer"), "ok")
		n.Logf("searches were answered after %.1f s", time.Since(began).Seconds())
	}
	n.step("index", func(n *namespace) {
		c = n.startClientFromNotes("plain", n.run("helm install ds deploy/helm "+values))
		n.moveLeaderTo("node-2")
		n.expect("the writes", n.run("%s", c.get(fmt.Sprint("index?chunks=", chunks))), "ok")
		awaitSearch(n)
	})
	n.step("dead leader", func(n *namespace) {
		n.underLoad(c, maxGapNodeDead, func() {
			injectFault(n.T, "kill_node 2")
			defer injectFault(n.T, "start_node 2")
			awaitSearch(n)
		})
		n.awaitHealthy()
	})
	n.step("restarted leader", func(n *namespace) {
		n.underLoad(c, maxGap, func() {
			n.moveLeaderTo("node-2")
			awaitSearch(n)
		})
		n.expect("restarts on the other nodes", n.run(listRestarts), "0")
		n.run(`for i in 0 1 2; do kubectl logs ds-router-$i; done > logs; ! grep 'the indexer has failed' logs`)
	})
}
