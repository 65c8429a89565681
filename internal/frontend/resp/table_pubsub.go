package resp

// pubsubCommands are about messages between clients.
func pubsubCommands() []row {
	return []row{
		{name: "subscribe", alone: true, run: (*Session).doSubscribe},
		{name: "unsubscribe", alone: true, run: (*Session).doUnsubscribe},
		{name: "psubscribe", alone: true, run: (*Session).doSubscribe},
		{name: "punsubscribe", alone: true, run: (*Session).doUnsubscribe},
		{name: "ssubscribe", alone: true, run: (*Session).doSubscribe},
		{name: "sunsubscribe", alone: true, run: (*Session).doUnsubscribe},
		{name: "publish", alone: true, run: (*Session).doPublish},
		{name: "spublish", alone: true, run: (*Session).doPublish},
		{name: "pubsub"},
		{name: "pubsub|numsub", run: (*Session).doNumSub},
		{name: "pubsub|numpat", run: (*Session).doNumPat},
		{name: "pubsub|channels", run: (*Session).doChannels},
		{name: "pubsub|help", run: (*Session).doHelp},
		{name: "pubsub|shardchannels", run: (*Session).doChannels},
		{name: "pubsub|shardnumsub", run: (*Session).doNumSub},
		{name: "monitor", differs: "the commands of a transaction are shown when they are queued. Who uses it may use other commands too.", alone: true, run: (*Session).doMonitor},
	}
}
