package resp

// connectionCommands are about the client's own connection.
func connectionCommands() []commandSpec {
	return []commandSpec{
		{name: "ping", run: (*Session).doPing},
		{name: "echo", run: (*Session).doEcho},
		{name: "quit", run: (*Session).doQuit},
		{name: "hello", secret: true, run: (*Session).doHello},
		{name: "auth", secret: true, run: (*Session).doAuth},
		{name: "select", run: (*Session).doSelect},
		{name: "reset", run: (*Session).doReset},
	}
}
