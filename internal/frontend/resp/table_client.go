package resp

// clientCommands are CLIENT and its subcommands.
func clientCommands() []commandSpec {
	return []commandSpec{
		{name: "client"},
		{name: "client|info", run: (*Session).doClientInfo},
		{name: "client|setname", run: (*Session).doClientSetName},
		{name: "client|getname", run: (*Session).doClientGetName},
		{name: "client|no-evict", run: (*Session).doClientNoEvict},
		{name: "client|id", run: (*Session).doClientID},
		{name: "client|kill", run: (*Session).doClientKill},
		{name: "client|list", run: (*Session).doClientList},
		{name: "client|pause", differs: "servers remove expired keys during a pause too.", run: (*Session).doPause},
		{name: "client|unpause", run: (*Session).doUnpause},
		{name: "client|reply", run: (*Session).doReply},
		{name: "client|setinfo", run: (*Session).doClientSetInfo},
		{name: "client|no-touch", run: (*Session).doClientNoTouch},
		{name: "client|tracking", run: (*Session).doTracking},
		{name: "client|trackinginfo", run: (*Session).doTrackingInfo},
		{name: "client|getredir", run: (*Session).doGetRedir},
		{name: "client|caching", run: (*Session).doCaching},
		{name: "client|help", run: (*Session).doHelp},
	}
}
