package resp

// transactionCommands begin and end transactions.
func transactionCommands() []commandSpec {
	return []commandSpec{
		{name: "multi", direct: true, run: (*Session).doMulti},
		{name: "exec", exclusive: true, direct: true, run: (*Session).doExec},
		{name: "discard", direct: true, run: (*Session).doDiscard},
		{name: "unwatch", run: (*Session).doUnwatch},
	}
}
