package resp

// transactionCommands begin and end transactions.
func transactionCommands() []commandSpec {
	return []commandSpec{
		{name: "multi", direct: true, run: transactionFamily.run((*transactionHandler).multi)},
		{name: "exec", exclusive: true, direct: true, run: transactionFamily.run((*transactionHandler).exec), render: transactionFamily.render((*transactionHandler).renderExec)},
		{name: "discard", direct: true, run: transactionFamily.run((*transactionHandler).discard)},
		{name: "unwatch", run: transactionFamily.run((*transactionHandler).unwatch)},
	}
}
