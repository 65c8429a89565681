package resp

// serverCommands are about the server and about whole databases.
func serverCommands() []commandSpec {
	return []commandSpec{
		{name: "command", run: (*Session).doCommand},
		{name: "command|getkeys", run: (*Session).doCommandGetKeys},
		{name: "command|count", run: (*Session).doCommandCount},
		{name: "command|info", run: (*Session).doCommandInfo},
		{name: "command|docs", run: (*Session).doCommandDocs},
		{name: "command|list", run: (*Session).doCommandList},
		{name: "info", differs: "see [CONFIG and INFO](redis.md#config-and-info).", asks: true, run: (*Session).doInfo},
		{name: "config"},
		{name: "config|get", differs: "knows the settings that clients ask for.", run: (*Session).doConfigGet},
		{name: "config|resetstat", run: (*Session).doConfigResetStat},
		{name: "config|rewrite", run: refuses("ERR The server is running without a config file")},
		{name: "config|set", commits: true, secret: true, differs: "only some settings change, see [CONFIG and INFO](redis.md#config-and-info).", run: (*Session).doConfigSet},
		{name: "dbsize", exclusive: true, asks: true, run: (*Session).doDBSize},
		{name: "flushdb", differs: "ASYNC and SYNC are the same.", exclusive: true, run: (*Session).doFlushDB},
		{name: "flushall", differs: "ASYNC and SYNC are the same.", exclusive: true, run: (*Session).doFlushAll},
		{name: "time", run: (*Session).doTime},
		{name: "command|help", run: (*Session).doHelp},
		{name: "config|help", run: (*Session).doHelp},
	}
}
