package resp

// connectionCommands returns the table rows of the commands that manage the client's own connection.
func connectionCommands() []commandSpec {
	return []commandSpec{
		{name: "ping", run: connectionFamily.run((*connectionHandler).ping)},
		{name: "echo", run: connectionFamily.run((*connectionHandler).echo)},
		{name: "quit", run: connectionFamily.run((*connectionHandler).quit)},
		{name: "hello", secret: true, run: connectionFamily.run((*connectionHandler).hello)},
		{name: "auth", secret: true, run: connectionFamily.run((*connectionHandler).authenticate)},
		{name: "select", run: connectionFamily.run((*connectionHandler).selectDB)},
		{name: "reset", run: connectionFamily.run((*connectionHandler).reset)},
	}
}
