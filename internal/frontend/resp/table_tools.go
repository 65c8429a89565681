package resp

import "strings"

// toolCommands are what tools and libraries ask about the server.
func toolCommands() []commandSpec {
	rows := []commandSpec{
		{name: "object"},
		{name: "object|help", run: (*Session).doHelp},
		{name: "memory"},
		{name: "memory|doctor", differs: "names the places that tell.", run: says("INFO memory tells what the router uses, DS SERVERS what the servers use.")},
		{name: "memory|help", run: (*Session).doHelp},
		{name: "memory|purge", differs: "does nothing.", run: (*Session).doNothing},
		{name: "memory|stats", differs: "has three of the fields.", run: (*Session).doMemoryStats},
		{name: "slowlog"},
		{name: "slowlog|get", differs: "the time is that until the answer. Of commands answered together only the slowest is noted, with the beginning of its arguments.", run: (*Session).doSlowLogGet},
		{name: "slowlog|help", run: (*Session).doHelp},
		{name: "slowlog|len", run: (*Session).doSlowLogLen},
		{name: "slowlog|reset", run: (*Session).doSlowLogReset},
		{name: "latency"},
		{name: "latency|doctor", differs: "names the places that tell.", run: says("LATENCY LATEST tells of slow commands, as SLOWLOG does, and LATENCY HISTOGRAM of all.")},
		{name: "latency|graph", differs: "a list, not a drawing.", run: (*Session).doLatencyGraph},
		{name: "latency|help", run: (*Session).doHelp},
		{name: "latency|histogram", differs: "the time is that until the answer. Commands that are answered together count with their mean.", run: (*Session).doLatencyHistogram},
		{name: "latency|history", differs: "knows the event `command`.", run: (*Session).doLatencyHistory},
		{name: "latency|latest", differs: "knows the event `command`.", run: (*Session).doLatencyLatest},
		{name: "latency|reset", run: (*Session).doLatencyReset},
		{name: "acl"},
		{name: "acl|cat", run: (*Session).doACLCat},
		{name: "acl|deluser", commits: true, run: (*Session).doACLDelUser},
		{name: "acl|dryrun", secret: true, run: (*Session).doACLDryRun},
		{name: "acl|genpass", run: (*Session).doACLGenPass},
		{name: "acl|getuser", run: (*Session).doACLGetUser},
		{name: "acl|help", run: (*Session).doHelp},
		{name: "acl|list", run: (*Session).doACLList},
		{name: "acl|load", commits: true, differs: "`default` stays as he is if the file does not have him.", run: (*Session).doACLLoad},
		{name: "acl|log", run: (*Session).doACLLog},
		{name: "acl|save", commits: true, run: (*Session).doACLSave},
		{name: "acl|setuser", commits: true, secret: true, run: (*Session).doACLSetUser},
		{name: "acl|users", run: (*Session).doACLUsers},
		{name: "acl|whoami", run: (*Session).doACLWhoAmI},
		{name: "module"},
		{name: "module|help", run: (*Session).doHelp},
		{name: "module|list", differs: "always empty.", run: (*Session).doEmptyList},
		{name: "cluster"},
		{name: "readonly", run: refuses(errNoCluster)},
		{name: "readwrite", run: refuses(errNoCluster)},
		{name: "asking", run: refuses(errNoCluster)},
		{name: "role", run: (*Session).doRole},
		{name: "lastsave", differs: "the present time, for everything acknowledged is saved.", run: (*Session).doLastSave},
		{name: "save", differs: "does nothing, for everything acknowledged is saved.", run: (*Session).doNothing},
		{name: "bgsave", differs: "does nothing, for everything acknowledged is saved.", run: (*Session).doBGSave},
		{name: "bgrewriteaof", differs: "does nothing, for everything acknowledged is saved.", run: tells("Background append only file rewriting started")},
		{name: "shutdown", differs: "refused: who runs the processes stops them.", run: (*Session).doShutdown},
		{name: "wait", differs: "answers at once: 1 if every key has all its copies, else 0.", asks: true, run: (*Session).doWait},
		{name: "waitaof", differs: "answers at once, as WAIT does; the first number is 1 if writes are on disk before they are acknowledged.", asks: true, run: (*Session).doWait},
	}
	for _, word := range strings.Fields(clusterCommands) {
		rows = append(rows, commandSpec{name: "cluster|" + word, run: refuses(errNoCluster)})
	}
	return rows
}

const clusterCommands = "addslots addslotsrange bumpepoch count-failure-reports countkeysinslot delslots delslotsrange " +
	"failover flushslots forget getkeysinslot help info keyslot links meet myid nodes replicas replicate reset " +
	"saveconfig set-config-epoch setslot shards slaves slots"
