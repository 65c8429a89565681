package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

const upgrade = "helm upgrade ds deploy/helm --reset-then-reuse-values "

// expectFailure runs a script that must fail with the given text.
func (n *namespace) expectFailure(script, text string) {
	n.Helper()
	if _, err := n.try(script); err == nil || !strings.Contains(strings.TrimPrefix(err.Error(), script), text) {
		n.Fatalf("%s should fail with %q: %v", script, text, err)
	}
}

// testMissingImage rolls back the first upgrade of a release, which has failed before it changed an object.
func testMissingImage(n *namespace) {
	n.expectFailure(upgrade+"--set image.tag=missing,image.pullPolicy=Never --timeout 3s", "pre-upgrade hooks failed")
	n.follow("Upgrade 2")
	n.expectImages("1")
}

// testBadUpgrade gives the servers a setting with which they do not start.
func testBadUpgrade(n *namespace, c client) {
	n.underLoad(c, maxGap, func() {
		n.expectFailure(upgrade+"--set server.settings.log=nonsense", "ds-rollout not ready. status: Failed")
		n.run("kubectl logs job/ds-rollout | grep -A9 'ds-server-2 keeps crashing' | grep nonsense")
		n.expect("ready servers", n.run("kubectl get statefulset ds-server -o jsonpath='{.status.readyReplicas}'"), "2")
		n.follow("Upgrade 2")
		n.awaitHealthy()
	})
}

// testRefusedRouter adds --cluster to a store that has a key in database 1. Helm itself must show the cause.
func testRefusedRouter(n *namespace, c client) {
	n.expect("accepted commands", fmt.Sprint(n.send("echo SELECT 1; echo SET k 1")), "2")
	n.underLoad(c, maxGap, func() {
		n.expectFailure(upgrade+"--set router.settings.cluster=true", "--cluster allows only database 0")
		n.expect("replaced routers", n.run("kubectl get statefulset ds-router -o jsonpath='{.status.updatedReplicas}'"), "1")
		n.follow("Upgrade 2")
		n.awaitHealthy()
	})
}

// testCorrectedUpgrade adds three things of which each keeps a server from starting, and then upgrades without them.
func testCorrectedUpgrade(n *namespace, c client) {
	n.underLoad(c, maxGap, func() {
		n.run(upgrade + `--set server.settings.log=nonsense,server.resources.requests.example\\.com/gpu=1,server.resources.limits.example\\.com/gpu=1 \
			--set-json 'server.extraVolumes=[{"name": "x", "secret": {"secretName": "missing"}}]' \
			--set-json 'server.extraVolumeMounts=[{"name": "x", "mountPath": "/x"}]' --timeout 45s || true`)
		n.await("the hook names the pod", "kubectl logs job/ds-rollout | tail -1 | grep 'waiting until ds-server-2 is ready'")
		n.run(upgrade)
		n.awaitHealthy()
	})
}

// testCancelledScaleIn deletes the hook's Job in a store of five servers. A server that is down keeps the
// rebalancing from ending before that.
func testCancelledScaleIn(n *namespace, c client) {
	const leaving = "kubectl get pod ds-server-{3,4} -o jsonpath='{..uid} {..deletionTimestamp}'"
	before, node := n.run(leaving), n.findNode("ds-server-0")
	n.underLoad(c, maxGap, func() {
		n.run("kubectl cordon %s; kubectl delete pod ds-server-0", node)
		for _, helm := range []struct{ flag, failure string }{
			{"--wait=legacy", "job ds-scale-in-check failed"}, // as Helm 3, which takes a deleted Job for a success
			{"--timeout 30s", "ds-scale-in not ready. status: NotFound"},
		} {
			n.expectFailure(upgrade+helm.flag+" --set servers=3 & until "+dsctl+`resize | grep '^3 servers' &&
				kubectl delete job ds-scale-in; do sleep 1; done; wait $!`, helm.failure)
			n.expect("the servers that were to go", n.run(leaving), before)
		}
		n.run("kubectl uncordon %s", node)
	})
}

// testRotation returns a client with the new password.
func testRotation(n *namespace, old client) client {
	written, before := n.takeReports(old), n.readSecrets()
	n.run("kubectl delete pod %s", old)
	n.follow("Change the password 1", "PASSWORD=rotated")
	rotated := n.readSecrets()
	if rotated == before {
		n.Error("the password has not changed")
	}
	c := n.startClientFromNotes("rotated", n.run("helm get notes ds"))
	n.underLoad(c, maxGap, func() { n.follow("Upgrade 2") })
	n.expect("the secrets after the rollback", n.readSecrets(), rotated)
	n.expect("lost writes", fmt.Sprint(n.countMissing(c, written)), "0")
	return c
}

func testTwoLostRouters(n *namespace, c client) {
	n.run("kubectl delete pvc data-ds-router-{0,2} --wait=false; kubectl delete pod ds-router-{0,2}")
	n.follow("Two routers' volumes are lost 1", "SURVIVOR=ds-router-1", "LOST='data-ds-router-0 data-ds-router-2'")
	n.expectRecovery(c)
}

// send sends the commands that a script prints to the store, and returns how many it answers with OK.
func (n *namespace) send(script string) int {
	replies := n.run(`exec 3<>/dev/tcp/$(kubectl get service ds -o jsonpath='{.spec.clusterIP}')/6379
		password=$(kubectl get secret ds-password -o jsonpath='{.data.password}' | base64 -d)
		{ echo "AUTH $password"; %s; echo QUIT; } >&3 &
		cat <&3`, script)
	return strings.Count(replies, "+OK") - 2
}

// countRefused writes keys of 1,000 bytes, and returns how many the store refuses.
func (n *namespace) countRefused(prefix string, keys int) string {
	return fmt.Sprint(keys - n.send(fmt.Sprintf("seq -f 'SET %s%%01000.0f 1' %d", prefix, keys)))
}

// The release begins with the chart of 0.3.0, whose revisions contain the Secrets.
func TestFullStoreOfRelease030(t *testing.T) {
	n := newNamespace(t, "full")
	n.step("upgrade and roll back", func(n *namespace) {
		n.run("helm install ds '%s/0.3.0/deploy/helm' --set image.registry=$REGISTRY,image.tag=1,server.settings.memory-limit=32MiB", cluster.dir)
		secrets := n.readSecrets()
		n.run(upgrade + "; helm rollback ds")
		n.expect("the generated secrets", n.readSecrets(), secrets)
	})
	n.step("grow", func(n *namespace) {
		if n.countRefused("old", 60_000) == "0" {
			n.Fatal("the store is not full")
		}
		n.await("a full server is not ready", "kubectl get statefulset ds-server -o json | jq -e '.status.readyReplicas < 3'")
		n.follow("Scale 1", "SERVERS=6")
		n.expect("the layout", n.run(dsctl+"resize"), "6 servers, replication factor 2: balanced")
		n.expect("refused writes", n.countRefused("new", 500), "0")
	})
}
