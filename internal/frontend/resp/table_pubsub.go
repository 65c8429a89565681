package resp

// pubsubCommands returns the table rows of the pub/sub commands and MONITOR.
func pubsubCommands() []commandSpec {
	publish, renderPublish := pubsubFamily.run((*pubsubHandler).publish), pubsubFamily.render((*pubsubHandler).renderPublish)
	return []commandSpec{
		{name: "subscribe", forSubscribers: true, exclusive: true, run: pubsubFamily.run((*pubsubHandler).subscribe)},
		{name: "unsubscribe", forSubscribers: true, exclusive: true, run: pubsubFamily.run((*pubsubHandler).unsubscribe)},
		{name: "psubscribe", forSubscribers: true, exclusive: true, run: pubsubFamily.run((*pubsubHandler).subscribe)},
		{name: "punsubscribe", forSubscribers: true, exclusive: true, run: pubsubFamily.run((*pubsubHandler).unsubscribe)},
		{name: "ssubscribe", forSubscribers: true, exclusive: true, run: pubsubFamily.run((*pubsubHandler).subscribe)},
		{name: "sunsubscribe", forSubscribers: true, exclusive: true, run: pubsubFamily.run((*pubsubHandler).unsubscribe)},
		{name: "publish", inMulti: publishes, exclusive: true, takesTurns: true, run: publish, render: renderPublish},
		{name: "spublish", inMulti: publishes, exclusive: true, takesTurns: true, run: publish, render: renderPublish},
		{name: "pubsub"},
		{name: "pubsub|numsub", run: pubsubFamily.run((*pubsubHandler).numSub)},
		{name: "pubsub|numpat", run: pubsubFamily.run((*pubsubHandler).numPat)},
		{name: "pubsub|channels", run: pubsubFamily.run((*pubsubHandler).channels)},
		{name: "pubsub|help", run: stateless(subcommandHelp)},
		{name: "pubsub|shardchannels", run: pubsubFamily.run((*pubsubHandler).channels)},
		{name: "pubsub|shardnumsub", run: pubsubFamily.run((*pubsubHandler).numSub)},
		{name: "monitor", differs: "the commands of a transaction are shown when they are queued. A monitoring client can still run other commands. A string above `--max-value` may be abbreviated.", exclusive: true, run: monitorFamily.run((*monitorHandler).monitor)},
	}
}
