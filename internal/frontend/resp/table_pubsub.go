package resp

// pubsubCommands are about messages between clients.
func pubsubCommands() []commandSpec {
	return []commandSpec{
		{name: "subscribe", exclusive: true, run: (*Session).doSubscribe},
		{name: "unsubscribe", exclusive: true, run: (*Session).doUnsubscribe},
		{name: "psubscribe", exclusive: true, run: (*Session).doSubscribe},
		{name: "punsubscribe", exclusive: true, run: (*Session).doUnsubscribe},
		{name: "ssubscribe", exclusive: true, run: (*Session).doSubscribe},
		{name: "sunsubscribe", exclusive: true, run: (*Session).doUnsubscribe},
		{name: "publish", exclusive: true, run: (*Session).doPublish},
		{name: "spublish", exclusive: true, run: (*Session).doPublish},
		{name: "pubsub"},
		{name: "pubsub|numsub", run: (*Session).doNumSub},
		{name: "pubsub|numpat", run: (*Session).doNumPat},
		{name: "pubsub|channels", run: (*Session).doChannels},
		{name: "pubsub|help", run: (*Session).doHelp},
		{name: "pubsub|shardchannels", run: (*Session).doChannels},
		{name: "pubsub|shardnumsub", run: (*Session).doNumSub},
		{name: "monitor", differs: "the commands of a transaction are shown when they are queued. Who uses it may use other commands too.", exclusive: true, run: (*Session).doMonitor},
	}
}
