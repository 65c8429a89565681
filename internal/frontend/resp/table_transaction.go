package resp

// transactionCommands returns the table rows of the commands that begin and end transactions.
func transactionCommands() []commandSpec {
	return []commandSpec{
		{name: "multi", immediate: true, run: transactionFamily.run((*transactionHandler).multi)},
		{name: "exec", exclusive: true, immediate: true, run: transactionFamily.run((*transactionHandler).exec), render: transactionFamily.render((*transactionHandler).renderExec)},
		{name: "discard", immediate: true, run: transactionFamily.run((*transactionHandler).discard)},
		{name: "unwatch", run: transactionFamily.run((*transactionHandler).unwatch)},
	}
}
