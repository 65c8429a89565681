package resp

import "strings"

// adminCommands returns the table rows of the administrative and diagnostic commands that tools and client
// libraries use.
func adminCommands() []commandSpec {
	wait, renderWait := serverFamily.run((*serverHandler).wait), serverFamily.render((*serverHandler).renderWait)
	rows := []commandSpec{
		{name: "object"},
		{name: "object|help", run: stateless(subcommandHelp)},
		{name: "memory"},
		{name: "memory|doctor", differs: "only refers to other commands.", run: fixedText("See INFO memory for the router's memory usage, and DS SERVERS for that of the servers.")},
		{name: "memory|help", run: stateless(subcommandHelp)},
		{name: "memory|purge", differs: "does nothing.", run: stateless(replyOK)},
		{name: "memory|stats", differs: "returns only three of the fields.", run: infoFamily.run((*infoHandler).memoryStats)},
		{name: "slowlog"},
		{name: "slowlog|get", differs: "durations are measured until the reply. Of the commands whose replies are sent together, only the slowest is logged, with its arguments truncated.", run: slowLogFamily.run((*slowLogHandler).get)},
		{name: "slowlog|help", run: stateless(subcommandHelp)},
		{name: "slowlog|len", run: slowLogFamily.run((*slowLogHandler).length)},
		{name: "slowlog|reset", run: slowLogFamily.run((*slowLogHandler).reset)},
		{name: "latency"},
		{name: "latency|doctor", differs: "only refers to other commands.", run: fixedText("See LATENCY LATEST and SLOWLOG for slow commands, and LATENCY HISTOGRAM for all commands.")},
		{name: "latency|graph", differs: "returns a list of samples, not a graph.", run: latencyFamily.run((*latencyHandler).graph)},
		{name: "latency|help", run: stateless(subcommandHelp)},
		{name: "latency|histogram", differs: "durations are measured until the reply. Commands whose replies are sent together are recorded with their mean duration.", run: latencyFamily.run((*latencyHandler).histogram)},
		{name: "latency|history", differs: "supports only the event `command`.", run: latencyFamily.run((*latencyHandler).history)},
		{name: "latency|latest", differs: "supports only the event `command`.", run: latencyFamily.run((*latencyHandler).latest)},
		{name: "latency|reset", run: latencyFamily.run((*latencyHandler).reset)},
		{name: "acl"},
		{name: "acl|cat", run: aclFamily.run((*aclHandler).cat)},
		{name: "acl|deluser", commits: true, run: aclFamily.run((*aclHandler).delUser)},
		{name: "acl|dryrun", secret: true, run: aclFamily.run((*aclHandler).dryRun)},
		{name: "acl|genpass", run: aclFamily.run((*aclHandler).genPass)},
		{name: "acl|getuser", run: aclFamily.run((*aclHandler).getUser)},
		{name: "acl|help", run: stateless(subcommandHelp)},
		{name: "acl|list", run: aclFamily.run((*aclHandler).list)},
		{name: "acl|load", commits: true, differs: "the user `default` is left unchanged if the file does not define it.", run: aclFamily.run((*aclHandler).load)},
		{name: "acl|log", run: aclFamily.run((*aclHandler).log)},
		{name: "acl|save", commits: true, run: aclFamily.run((*aclHandler).save)},
		{name: "acl|setuser", commits: true, secret: true, run: aclFamily.run((*aclHandler).setUser)},
		{name: "acl|users", run: aclFamily.run((*aclHandler).users)},
		{name: "acl|whoami", run: aclFamily.run((*aclHandler).whoAmI)},
		{name: "module"},
		{name: "module|help", run: stateless(subcommandHelp)},
		{name: "module|list", differs: "always empty.", run: stateless(replyEmptyArray)},
		{name: "cluster"},
		{name: "readonly", run: fixedError(errNoCluster)},
		{name: "readwrite", run: fixedError(errNoCluster)},
		{name: "asking", run: fixedError(errNoCluster)},
		{name: "role", run: serverFamily.run((*serverHandler).role)},
		{name: "lastsave", differs: "returns the current time, because every acknowledged write is already saved.", run: serverFamily.run((*serverHandler).lastSave)},
		{name: "save", differs: "does nothing, because every acknowledged write is already saved.", run: stateless(replyOK)},
		{name: "bgsave", differs: "does nothing, because every acknowledged write is already saved.", run: serverFamily.run((*serverHandler).bgSave)},
		{name: "bgrewriteaof", differs: "does nothing, because every acknowledged write is already saved.", run: fixedStatus("Background append only file rewriting started")},
		{name: "shutdown", differs: "always fails; stop the router and server processes instead.", run: serverFamily.run((*serverHandler).shutdown)},
		{name: "wait", differs: "returns at once: 1 if every key is fully replicated, otherwise 0.", noMulti: true, run: wait, render: renderWait},
		{name: "waitaof", differs: "returns at once, like WAIT; the first number is 1 if writes are on disk before they are acknowledged.", noMulti: true, run: wait, render: renderWait},
	}
	for _, word := range strings.Fields(clusterCommands) {
		rows = append(rows, commandSpec{name: "cluster|" + word, run: fixedError(errNoCluster)})
	}
	return rows
}

const clusterCommands = "addslots addslotsrange bumpepoch count-failure-reports countkeysinslot delslots delslotsrange " +
	"failover flushslots forget getkeysinslot help info keyslot links meet myid nodes replicas replicate reset " +
	"saveconfig set-config-epoch setslot shards slaves slots"
