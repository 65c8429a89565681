package resp

// transactionCommands begin and end transactions.
func transactionCommands() []row {
	return []row{
		{name: "multi", direct: true, run: (*Session).doMulti},
		{name: "exec", alone: true, direct: true, run: (*Session).doExec},
		{name: "discard", direct: true, run: (*Session).doDiscard},
		{name: "unwatch", run: (*Session).doUnwatch},
	}
}
