package resp

// keyspaceCommands returns the table rows of the commands that span a database.
func keyspaceCommands() []commandSpec {
	return []commandSpec{
		{name: "randomkey", inMulti: inStep, differs: "not uniform: a key that follows a large gap in hash order is picked more often.", exclusive: true, run: keyspaceFamily.run((*keyspaceHandler).randomKey)},
		{name: "scan", inMulti: inStep, differs: "keys are returned in hash order, and a cursor never expires.", exclusive: true, run: keyspaceFamily.run((*keyspaceHandler).scan)},
		{name: "swapdb", inMulti: swapsDBs, differs: "see [Swapping databases](../redis.md#swapping-databases).", exclusive: true, run: keyspaceFamily.run((*keyspaceHandler).swapDB)},
		{name: "migrate", inMulti: inStep, differs: "see [MIGRATE](../redis.md#migrate).", exclusive: true, secret: true, run: migrateFamily.run((*migrateHandler).migrate)},
		{name: "keys", inMulti: inStep, differs: "the reply is [limited](limits.md#commands-transactions-and-scripts).", exclusive: true, run: keyspaceFamily.run((*keyspaceHandler).keys)},
	}
}
