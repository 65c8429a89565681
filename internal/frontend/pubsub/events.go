package pubsub

import (
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Events is which keyspace notifications are sent: a bit for each letter of the setting
// notify-keyspace-events.
type Events uint16

// letters are in the order in which the setting shows them. Those of types that the store does not
// have are taken too.
const letters = "g$lshzxetdnKEm"

const (
	allLetters = "g$lshzxetd" // what A stands for
	allEvents  = Events(1<<len(allLetters) - 1)
)

// ParseEvents reads the setting. ok is false if it has a letter that means nothing.
func ParseEvents(text string) (e Events, ok bool) {
	for i := range len(text) {
		at := strings.IndexByte(letters, text[i])
		switch {
		case text[i] == 'A':
			e |= allEvents
		case at < 0:
			return 0, false
		default:
			e |= 1 << at
		}
	}
	return e, true
}

// String is the setting as Redis shows it. With A, it does not show n.
func (e Events) String() string {
	var t strings.Builder
	show := letters
	if e&allEvents == allEvents {
		t.WriteByte('A')
		show = "KEm"
	}
	for i := range len(show) {
		if e.has(show[i]) {
			t.WriteByte(show[i])
		}
	}
	return t.String()
}

func (e Events) has(letter byte) bool { return e>>strings.IndexByte(letters, letter)&1 == 1 }

// any reports whether any notification is sent.
func (e Events) any() bool {
	return (e.has('K') || e.has('E')) && e&(allEvents|1<<10|1<<13) != 0 // n and m
}

// SetEvents changes which notifications are sent.
func (b *Broker) SetEvents(e Events) { b.events = e }

// notify sends what happened to a key, to those who have subscribed to the key or to the event.
func (b *Broker) notify(db kv.DB, key []byte, e command.Event) {
	if !b.events.has(e.Class) {
		return
	}
	at := "@" + strconv.Itoa(int(db)) + "__:"
	if b.events.has('K') {
		b.Publish(Channel, append([]byte("__keyspace"+at), key...), []byte(e.Name))
	}
	if b.events.has('E') {
		b.Publish(Channel, []byte("__keyevent"+at+e.Name), key)
	}
}
