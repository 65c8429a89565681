package resp

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// pubsubHandler implements SUBSCRIBE, PUBLISH, PUBSUB and their pattern and shard variants.
type pubsubHandler struct {
	host     BrokerHost
	messages *messageWriter
}

// subscriptionKind returns the kind of subscription that a pub/sub command refers to.
func subscriptionKind(c *commandSpec) pubsub.Kind {
	switch {
	case c.Is(spec.Patterns):
		return pubsub.Pattern
	case c.Is(spec.Shard):
		return pubsub.Shard
	}
	return pubsub.Channel
}

const errSubscriptionLimit = "ERR the subscriptions of all clients exceed the memory limit of 64 MiB, " +
	"or their share of the router's memory limit"

func (h *pubsubHandler) subscribe(c *call) {
	k, b := subscriptionKind(c.cmd), c.buffer()
	c.client.gainedAccess = true
	for _, name := range c.argv[1:] {
		subscribed := false
		h.host.WithBroker(func(broker *pubsub.Broker) {
			subscribed = broker.Subscribe(c.client.id, k, string(name))
			c.client.countSubscriptions(broker)
		})
		if !subscribed {
			b = appendError(b, errSubscriptionLimit)
			break
		}
		b = appendConfirmation(b, c, name, c.client.countConfirmed(k))
	}
	c.push(b)
}

func (h *pubsubHandler) unsubscribe(c *call) {
	k, b, names := subscriptionKind(c.cmd), c.buffer(), toStrings(c.argv[1:])
	if len(names) == 0 {
		h.host.WithBroker(func(broker *pubsub.Broker) { names = broker.SubscriptionNames(c.client.id, k) })
	}
	remaining := make([]int32, len(names))
	for i, name := range names {
		h.host.WithBroker(func(broker *pubsub.Broker) {
			broker.Unsubscribe(c.client.id, k, name)
			c.client.countSubscriptions(broker)
		})
		remaining[i] = c.client.countConfirmed(k)
	}
	from := len(b) // the reply is built last, so that it can take the memory of the subscriptions
	b = c.growForNames(b, names, len("*3\r\n$12\r\npunsubscribe\r\n$1000\r\n\r\n:100000\r\n"))
	for i, name := range names {
		b = appendConfirmation(b, c, []byte(name), remaining[i])
	}
	if len(names) == 0 {
		b = appendConfirmation(b, c, nil, c.client.countConfirmed(k))
	}
	c.push(b)
	if c.inPlace && !c.nested {
		c.replies.shareLongReply(from)
	}
}

// growForNames allocates a reply that lists the names, with that many more bytes each, so that it is not copied as it
// grows.
func (c *call) growForNames(b []byte, names []string, frameBytes int) []byte {
	size := 0
	for _, name := range names {
		size += len(name) + frameBytes
	}
	c.client.limits.Heap.MakeRoom(2 * size) // the connection may copy it
	return slices.Grow(b, size)
}

// countSubscriptions copies the client's subscription counts from the broker.
func (c *clientState) countSubscriptions(b *pubsub.Broker) {
	t := &c.Subscriptions
	t.Channels, t.Patterns, t.Shards = b.NumSubscriptions(c.id, pubsub.Channel), b.NumSubscriptions(c.id, pubsub.Pattern), b.NumSubscriptions(c.id, pubsub.Shard)
	c.updateChecks()
}

// countConfirmed returns the number of subscriptions that a confirmation carries. Channels and patterns count together.
func (c *clientState) countConfirmed(k pubsub.Kind) int32 {
	if k == pubsub.Shard {
		return int32(c.Subscriptions.Shards)
	}
	return int32(c.Subscriptions.Channels + c.Subscriptions.Patterns)
}

// appendConfirmation appends the message that confirms a subscribe or unsubscribe.
func appendConfirmation(b []byte, c *call, name []byte, count int32) []byte {
	b = appendBulkString(appendPush(b, 3, c.client.Resp3), c.cmd.name)
	if name == nil {
		b = appendNull(b, c.client.Resp3)
	} else {
		b = appendBulk(b, name)
	}
	return appendInt(b, int64(count))
}

func (h *pubsubHandler) publish(c *call) {
	if c.takesTurn {
		c.submit(step.OpTurn, nil)
		c.replies.at(c.requests.seq).message = cloneArgv(c.argv[1:])
		return
	}
	sent, kind, channel, message := 0, subscriptionKind(c.cmd), c.argv[1], c.argv[2]
	send := func(b *pubsub.Broker) { sent = b.Publish(kind, channel, message) }
	if c.store != nil {
		h.host.WithBroker(func(b *pubsub.Broker) { sent = b.NumReceivers(kind, channel) })
		c.store.NoteMessage()
		c.effect = func() { h.host.WithBroker(send) }
	} else {
		h.host.WithBroker(send)
	}
	c.reply(appendInt(c.buffer(), int64(sent)))
	// The publisher's own copy of the message must precede later replies.
	if c.client.Subscriptions.subscribed() && !c.nested {
		h.messages.Deliver(h.host.TakeMessages(c.client.id))
	}
}

// renderPublish sends a message whose turn has come.
func (h *pubsubHandler) renderPublish(b []byte, res response) []byte {
	if res.failed() {
		return res.appendFailure(b)
	}
	sent, kind, channel, message := 0, subscriptionKind(res.slot.cmd), res.slot.message[0], res.slot.message[1]
	h.host.WithBroker(func(b *pubsub.Broker) { sent = b.Publish(kind, channel, message) })
	return appendInt(b, int64(sent))
}

func (h *pubsubHandler) channels(c *call) {
	var pattern []byte
	switch len(c.argv) {
	case 2:
	case 3:
		pattern = c.argv[2]
	default:
		c.fail("ERR unknown subcommand or wrong number of arguments for '" + string(c.argv[1]) + "'. Try PUBSUB HELP.")
		return
	}
	var list []string
	h.host.WithBroker(func(b *pubsub.Broker) { list = b.Channels(subscriptionKind(c.cmd), pattern) })
	b := c.growForNames(appendArray(c.buffer(), len(list)), list, len("$1000\r\n\r\n"))
	for _, name := range list {
		b = appendBulkString(b, name)
	}
	c.reply(b)
}

func (h *pubsubHandler) numSub(c *call) {
	out := appendArray(c.buffer(), 2*(len(c.argv)-2))
	h.host.WithBroker(func(b *pubsub.Broker) {
		for _, name := range c.argv[2:] {
			n := 0
			if c.reportsTotals() {
				n = b.NumSubscribers(subscriptionKind(c.cmd), string(name))
			}
			out = appendInt(appendBulk(out, name), int64(n))
		}
	})
	c.reply(out)
}

func (h *pubsubHandler) numPat(c *call) {
	n := 0
	if c.reportsTotals() {
		h.host.WithBroker(func(b *pubsub.Broker) { n = b.NumActive(pubsub.Pattern) })
	}
	c.reply(appendInt(c.buffer(), int64(n)))
}
