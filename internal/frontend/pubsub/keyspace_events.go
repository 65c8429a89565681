package pubsub

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// SetEvents selects the keyspace notifications to send.
func (b *Broker) SetEvents(e command.EventFilter) { b.events = e }

// notify publishes a keyspace notification on the key's channel and on the event's channel, as configured.
func (b *Broker) notify(db kv.DB, key []byte, e command.Event) {
	if !b.events.Has(e.Class) {
		return
	}
	at := "@" + strconv.Itoa(int(db)) + "__:"
	if b.events.Has('K') {
		b.Publish(Channel, append([]byte("__keyspace"+at), key...), []byte(e.Name))
	}
	if b.events.Has('E') {
		b.Publish(Channel, []byte("__keyevent"+at+e.Name), key)
	}
}
