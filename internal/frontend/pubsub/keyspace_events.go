package pubsub

import (
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Events selects the keyspace notifications to send. It has one bit for each letter of the setting
// notify-keyspace-events.
type Events uint16

// eventLetters are the setting's letters in display order. Letters of data types that the store does not
// support are accepted too.
const eventLetters = "g$lshzxetdnKEm"

const (
	allLetters = "g$lshzxetd" // the letters that A stands for
	allEvents  = Events(1<<len(allLetters) - 1)
)

// ParseEvents parses the setting. ok is false if it contains an unknown letter.
func ParseEvents(text string) (e Events, ok bool) {
	for i := range len(text) {
		at := strings.IndexByte(eventLetters, text[i])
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

// String formats the setting as Redis does, which omits n if it shows A.
func (e Events) String() string {
	var t strings.Builder
	show := eventLetters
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

func (e Events) has(letter byte) bool { return e>>strings.IndexByte(eventLetters, letter)&1 == 1 }

// enabled reports whether any notification is sent.
func (e Events) enabled() bool {
	return (e.has('K') || e.has('E')) && e&(allEvents|1<<10|1<<13) != 0 // bits 10 and 13 are n and m
}

// SetEvents selects the keyspace notifications to send.
func (b *Broker) SetEvents(e Events) { b.events = e }

// notify publishes a keyspace notification on the key's channel and on the event's channel, as configured.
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
