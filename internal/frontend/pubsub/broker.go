package pubsub

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Kind is what a message is about.
type Kind uint8

// The kinds. The first three are those of subscriptions too.
const (
	Channel     Kind = iota // Name, Text: published to a channel
	Pattern                 // Pattern, Name, Text: likewise, and the channel matches a pattern
	Shard                   // Name, Text: published to a shard channel
	Invalidate              // Text is a key, nil = all keys: a cache must forget it. Pattern: see Broadcast
	Unreachable             // Client, to which invalidations should go, is gone
	Line                    // Text: a command, for MONITOR
)

const rooms = 3 // kinds of subscriptions

// Message is something that a client is told. Nobody changes it any more.
type Message struct {
	Kind    Kind
	Pattern string
	Name    string
	Text    []byte
	Client  step.ConnID
	// Redirected says that an Invalidate is about the cache of another client.
	Redirected bool
	// Broadcast says that an Invalidate goes to all who want to know of keys that begin with Pattern.
	Broadcast bool
}

// Joins reports whether a client can be told of two changes at once: both are for the same cache,
// which is told of all keys that begin alike.
func (m *Message) Joins(other *Message) bool {
	return m.Broadcast && other.Broadcast && m.Pattern == other.Pattern && m.Client == other.Client
}

// Broker knows what each client wants to be told. It is not safe for concurrent use.
type Broker struct {
	// Post hands a message on to a client. It returns false if there is no such client. It must not
	// call the board.
	Post func(to step.ConnID, m *Message) bool

	// members are the subscribers by channel or pattern, for each kind.
	members  [rooms]map[string]map[step.ConnID]struct{}
	clients  map[step.ConnID]*client
	monitors int
	bytes    int // of subscriptions

	events   Events
	tracking tracking
	alarms   alarms
}

// client is one that wants to be told something.
type client struct {
	rooms    [rooms]map[string]struct{}
	monitors bool
	tracker  *Tracker // nil: it has no cache
}

// New returns an empty board. Up to limit keys are tracked; 0 = no limit.
func New(limit int, post func(to step.ConnID, m *Message) bool) *Broker {
	b := &Broker{Post: post, clients: map[step.ConnID]*client{}}
	for k := range b.members {
		b.members[k] = map[string]map[step.ConnID]struct{}{}
	}
	b.tracking.keys, b.tracking.limit = map[string][]step.ConnID{}, limit
	b.alarms.at = map[place]*alarm{}
	return b
}

func (b *Broker) client(id step.ConnID) *client {
	c := b.clients[id]
	if c == nil {
		c = &client{}
		b.clients[id] = c
	}
	return c
}

// Leave forgets a client.
func (b *Broker) Leave(id step.ConnID) {
	c := b.clients[id]
	if c == nil {
		return
	}
	for k := range c.rooms {
		for name := range c.rooms[k] {
			b.Unsubscribe(id, Kind(k), name)
		}
	}
	b.Untrack(id)
	b.Monitor(id, false)
	delete(b.clients, id)
}

// Limits of memory, in bytes. Each entry counts as its name and overhead.
const (
	subscribedBytes = 64 << 20
	trackedBytes    = 128 << 20
	overhead        = 64
)

// Subscribe adds a client to a channel or pattern. It returns false if the subscriptions of all
// clients take too much memory already.
func (b *Broker) Subscribe(id step.ConnID, k Kind, name string) bool {
	c := b.client(id)
	if _, there := c.rooms[k][name]; there {
		return true
	}
	if b.bytes+len(name)+overhead > subscribedBytes {
		return false
	}
	b.bytes += len(name) + overhead
	if c.rooms[k] == nil {
		c.rooms[k] = map[string]struct{}{}
	}
	if b.members[k][name] == nil {
		b.members[k][name] = map[step.ConnID]struct{}{}
	}
	c.rooms[k][name], b.members[k][name][id] = struct{}{}, struct{}{}
	return true
}

// Unsubscribe takes a client out of a channel or pattern, if it is there.
func (b *Broker) Unsubscribe(id step.ConnID, k Kind, name string) {
	c := b.clients[id]
	if c == nil {
		return
	}
	if _, there := c.rooms[k][name]; !there {
		return
	}
	b.bytes -= len(name) + overhead
	delete(c.rooms[k], name)
	members := b.members[k][name]
	if delete(members, id); len(members) == 0 {
		delete(b.members[k], name)
	}
}

// Subscriptions is how many channels or patterns a client has subscribed to.
func (b *Broker) Subscriptions(id step.ConnID, k Kind) int {
	if c := b.clients[id]; c != nil {
		return len(c.rooms[k])
	}
	return 0
}

// Rooms lists a client's channels or patterns, in alphabetical order.
func (b *Broker) Rooms(id step.ConnID, k Kind) []string {
	if c := b.clients[id]; c != nil {
		return sorted(c.rooms[k])
	}
	return nil
}

// Receivers is what Publish would return.
func (b *Broker) Receivers(k Kind, name []byte) int {
	n := len(b.members[k][string(name)])
	if k == Shard {
		return n
	}
	for pattern, to := range b.members[Pattern] {
		if match, _ := command.Match([]byte(pattern), name); match {
			n += len(to)
		}
	}
	return n
}

// Publish sends a message to a channel. k is Channel or Shard. It returns how often the message was
// sent. The text is copied if somebody gets it.
func (b *Broker) Publish(k Kind, name, text []byte) (sent int) {
	if len(b.members[k])+len(b.members[Pattern]) == 0 {
		return 0
	}
	m := Message{Kind: k}
	post := func(m *Message, to map[step.ConnID]struct{}) {
		if len(to) == 0 {
			return
		}
		if sent == 0 {
			text = append([]byte{}, text...)
		}
		m.Name, m.Text = string(name), text
		for id := range to {
			b.Post(id, m)
			sent++
		}
	}
	post(&m, b.members[k][string(name)])
	if k == Shard {
		return sent
	}
	for pattern, to := range b.members[Pattern] {
		if match, _ := command.Match([]byte(pattern), name); match {
			post(&Message{Kind: Pattern, Pattern: pattern}, to)
		}
	}
	return sent
}

// Channels lists the channels that have subscribers and match the pattern, in alphabetical order.
// nil matches all. k is Channel or Shard.
func (b *Broker) Channels(k Kind, pattern []byte) []string {
	list := sorted(b.members[k])
	if pattern == nil {
		return list
	}
	return slices.DeleteFunc(list, func(name string) bool {
		match, _ := command.Match(pattern, []byte(name))
		return !match
	})
}

// Members is how many clients have subscribed to a channel or pattern.
func (b *Broker) Members(k Kind, name string) int { return len(b.members[k][name]) }

// Count is how many channels or patterns have subscribers.
func (b *Broker) Count(k Kind) int { return len(b.members[k]) }

// Monitor begins or ends to show a client the commands of all.
func (b *Broker) Monitor(id step.ConnID, on bool) {
	if c := b.client(id); c.monitors != on {
		c.monitors = on
		if on {
			b.monitors++
		} else {
			b.monitors--
		}
	}
}

// Monitored reports whether somebody wants to see all commands.
func (b *Broker) Monitored() bool { return b.monitors > 0 }

// Tells reports whether somebody wants to know what commands change.
func (b *Broker) Tells() bool { return b.tracking.trackers > 0 || b.events.any() }

// TellsNew reports whether it matters too if a key is new.
func (b *Broker) TellsNew() bool { return b.events.any() && b.events.has('n') }

// Show tells those who monitor of a command.
func (b *Broker) Show(line []byte) {
	m := &Message{Kind: Line, Text: line}
	for id, c := range b.clients {
		if c.monitors {
			b.Post(id, m)
		}
	}
}

func sorted[V any](m map[string]V) []string {
	list := make([]string, 0, len(m))
	for name := range m {
		list = append(list, name)
	}
	slices.Sort(list)
	return list
}
