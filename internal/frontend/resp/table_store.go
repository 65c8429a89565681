package resp

// storeCommands are the store's own commands, all under the name DS.
func storeCommands() []commandSpec {
	return []commandSpec{
		{name: "ds"},
		{name: "ds|servers", asks: true, run: (*Session).doServers},
		{name: "ds|why", asks: true, run: (*Session).doWhy},
		{name: "ds|converged", asks: true, run: (*Session).doConverged},
		{name: "ds|keys", exclusive: true, asks: true, run: (*Session).doVisible},
		{name: "ds|resize", asks: true, run: (*Session).doResize},
		{name: "ds|scrub", asks: true, run: (*Session).doScrub},
		{name: "ds|routers", run: (*Session).doRouters},
		{name: "ds|lead", run: (*Session).doLead},
		{name: "ds|help", run: (*Session).doHelp},
	}
}
