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
		{name: "memory|doctor", differs: "names the places that tell.", run: fixedText("INFO memory tells what the router uses, DS SERVERS what the servers use.")},
		{name: "memory|help", run: stateless(subcommandHelp)},
		{name: "memory|purge", differs: "does nothing.", run: stateless(replyOK)},
		{name: "memory|stats", differs: "has three of the fields.", run: infoFamily.run((*infoHandler).memoryStats)},
		{name: "slowlog"},
		{name: "slowlog|get", differs: "the time is that until the answer. Of commands answered together only the slowest is noted, with the beginning of its arguments.", run: slowLogFamily.run((*slowLogHandler).get)},
		{name: "slowlog|help", run: stateless(subcommandHelp)},
		{name: "slowlog|len", run: slowLogFamily.run((*slowLogHandler).length)},
		{name: "slowlog|reset", run: slowLogFamily.run((*slowLogHandler).reset)},
		{name: "latency"},
		{name: "latency|doctor", differs: "names the places that tell.", run: fixedText("LATENCY LATEST tells of slow commands, as SLOWLOG does, and LATENCY HISTOGRAM of all.")},
		{name: "latency|graph", differs: "a list, not a drawing.", run: latencyFamily.run((*latencyHandler).graph)},
		{name: "latency|help", run: stateless(subcommandHelp)},
		{name: "latency|histogram", differs: "the time is that until the answer. Commands that are answered together count with their mean.", run: latencyFamily.run((*latencyHandler).histogram)},
		{name: "latency|history", differs: "knows the event `command`.", run: latencyFamily.run((*latencyHandler).history)},
		{name: "latency|latest", differs: "knows the event `command`.", run: latencyFamily.run((*latencyHandler).latest)},
		{name: "latency|reset", run: latencyFamily.run((*latencyHandler).reset)},
		{name: "acl"},
		{name: "acl|cat", run: aclFamily.run((*aclHandler).cat)},
		{name: "acl|deluser", commits: true, run: aclFamily.run((*aclHandler).delUser)},
		{name: "acl|dryrun", secret: true, run: aclFamily.run((*aclHandler).dryRun)},
		{name: "acl|genpass", run: aclFamily.run((*aclHandler).genPass)},
		{name: "acl|getuser", run: aclFamily.run((*aclHandler).getUser)},
		{name: "acl|help", run: stateless(subcommandHelp)},
		{name: "acl|list", run: aclFamily.run((*aclHandler).list)},
		{name: "acl|load", commits: true, differs: "`default` stays as he is if the file does not have him.", run: aclFamily.run((*aclHandler).load)},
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
		{name: "lastsave", differs: "the present time, for everything acknowledged is saved.", run: serverFamily.run((*serverHandler).lastSave)},
		{name: "save", differs: "does nothing, for everything acknowledged is saved.", run: stateless(replyOK)},
		{name: "bgsave", differs: "does nothing, for everything acknowledged is saved.", run: serverFamily.run((*serverHandler).bgSave)},
		{name: "bgrewriteaof", differs: "does nothing, for everything acknowledged is saved.", run: fixedStatus("Background append only file rewriting started")},
		{name: "shutdown", differs: "refused: who runs the processes stops them.", run: serverFamily.run((*serverHandler).shutdown)},
		{name: "wait", differs: "answers at once: 1 if every key has all its copies, else 0.", noMulti: true, run: wait, render: renderWait},
		{name: "waitaof", differs: "answers at once, as WAIT does; the first number is 1 if writes are on disk before they are acknowledged.", noMulti: true, run: wait, render: renderWait},
	}
	for _, word := range strings.Fields(clusterCommands) {
		rows = append(rows, commandSpec{name: "cluster|" + word, run: fixedError(errNoCluster)})
	}
	return rows
}

const clusterCommands = "addslots addslotsrange bumpepoch count-failure-reports countkeysinslot delslots delslotsrange " +
	"failover flushslots forget getkeysinslot help info keyslot links meet myid nodes replicas replicate reset " +
	"saveconfig set-config-epoch setslot shards slaves slots"
