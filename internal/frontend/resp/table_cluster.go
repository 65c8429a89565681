package resp

import "strings"

// clusterCommands returns the table rows of CLUSTER and the other commands of Redis Cluster.
func clusterCommands() []commandSpec {
	const scansAll = "reads the names of all keys, so it takes as long as `KEYS`."
	run := func(method func(*clusterHandler, *call)) runFunc { return inCluster(clusterFamily.run(method)) }
	rows := []commandSpec{
		{name: "cluster"},
		{name: "cluster|count-failure-reports", differs: "always 0.", run: run((*clusterHandler).countFailureReports)},
		{name: "cluster|countkeysinslot", inMulti: inStep, differs: scansAll, exclusive: true, run: run((*clusterHandler).countKeysInSlot)},
		{name: "cluster|getkeysinslot", inMulti: inStep, differs: scansAll, exclusive: true, run: run((*clusterHandler).getKeysInSlot)},
		{name: "cluster|help", run: inCluster(stateless(subcommandHelp))},
		{name: "cluster|info", run: run((*clusterHandler).info)},
		{name: "cluster|keyslot", run: run((*clusterHandler).keySlot)},
		{name: "cluster|links", differs: "always empty.", run: inCluster(stateless(replyEmptyArray))},
		{name: "cluster|myid", run: run((*clusterHandler).myID)},
		{name: "cluster|myshardid", differs: "the same in every store.", run: inCluster(stateless(replyShardID))},
		{name: "cluster|nodes", run: run((*clusterHandler).nodes)},
		{name: "cluster|replicas", run: run((*clusterHandler).replicas)},
		{name: "cluster|saveconfig", differs: "does nothing.", run: inCluster(stateless(replyOK))},
		{name: "cluster|shards", run: run((*clusterHandler).shards)},
		{name: "cluster|slaves", run: run((*clusterHandler).replicas)},
		{name: "cluster|slots", run: run((*clusterHandler).slots)},
		{name: "readonly", differs: "does nothing.", run: inCluster(stateless(replyOK))},
		{name: "readwrite", differs: "does nothing.", run: inCluster(stateless(replyOK))},
		{name: "asking", differs: "does nothing.", run: inCluster(stateless(replyOK))},
	}
	refuse := inCluster(fixedError("ERR the cluster has one shard, and the routers elect its master: see dsctl routers and dsctl resize"))
	for word := range strings.FieldsSeq(clusterChanges) {
		rows = append(rows, commandSpec{name: "cluster|" + word, differs: "always fails; the cluster has one shard, and the routers elect its master.", run: refuse})
	}
	return rows
}

// clusterChanges are the subcommands of CLUSTER that change the topology.
const clusterChanges = "addslots addslotsrange bumpepoch delslots delslotsrange failover flushslots forget meet replicate " +
	"reset set-config-epoch setslot"

// replyShardID replies with an ID of 40 digits for the only shard.
func replyShardID(c *call) { c.reply(appendBulkString(c.buffer(), strings.Repeat("0", 39)+"1")) }

// inCluster returns a command that fails without --cluster.
func inCluster(run runFunc) runFunc {
	return func(h *handlers, c *call) {
		if c.client.cluster == nil {
			c.fail("ERR This instance has cluster support disabled")
			return
		}
		run(h, c)
	}
}
