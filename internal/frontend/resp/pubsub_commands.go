package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// kindOf is what a command of subscriptions is about, by its first letter, or that of its word.
func kindOf(c *commandSpec) pubsub.Kind {
	name := c.name
	if _, word, sub := strings.Cut(name, "|"); sub {
		name = word
	}
	switch {
	case strings.HasPrefix(name, "psub"), strings.HasPrefix(name, "punsub"):
		return pubsub.Pattern
	case strings.HasPrefix(name, "ssub"), strings.HasPrefix(name, "sunsub"), strings.HasPrefix(name, "spub"), strings.HasPrefix(name, "shard"):
		return pubsub.Shard
	}
	return pubsub.Channel
}

const errSubscriptions = "ERR the names of all clients' subscriptions take more than the limit of 64 MiB"

func (s *Session) doSubscribe(c *commandSpec, argv [][]byte) {
	k, b := kindOf(c), s.replyBuffer()
	for _, name := range argv[1:] {
		room := false
		s.host.WithBroker(func(board *pubsub.Broker) {
			room = board.Subscribe(s.id, k, string(name))
			s.countRooms(board)
		})
		if !room {
			b = appendError(b, errSubscriptions)
			break
		}
		b = s.appendRoom(b, c, k, name)
	}
	s.notify(b)
}

func (s *Session) doUnsubscribe(c *commandSpec, argv [][]byte) {
	k, b, names := kindOf(c), s.replyBuffer(), argv[1:]
	if len(names) == 0 {
		s.host.WithBroker(func(board *pubsub.Broker) {
			for _, name := range board.Rooms(s.id, k) {
				names = append(names, []byte(name))
			}
		})
	}
	for _, name := range names {
		s.host.WithBroker(func(board *pubsub.Broker) {
			board.Unsubscribe(s.id, k, string(name))
			s.countRooms(board)
		})
		b = s.appendRoom(b, c, k, name)
	}
	if len(names) == 0 {
		b = s.appendRoom(b, c, k, nil)
	}
	s.notify(b)
}

func (s *Session) countRooms(b *pubsub.Broker) {
	t := &s.state.Subscriptions
	t.Channels, t.Patterns, t.Shards = b.Subscriptions(s.id, pubsub.Channel), b.Subscriptions(s.id, pubsub.Pattern), b.Subscriptions(s.id, pubsub.Shard)
	s.updateChecks()
}

// appendRoom confirms a subscription, or its end. It tells how many there are now. Channels and
// patterns are counted together.
func (s *Session) appendRoom(b []byte, c *commandSpec, k pubsub.Kind, name []byte) []byte {
	t := &s.state.Subscriptions
	b = appendBulkString(appendPush(b, 3, s.state.Resp3), c.name)
	if name == nil {
		b = appendNull(b, s.state.Resp3)
	} else {
		b = appendBulk(b, name)
	}
	if k == pubsub.Shard {
		return appendInt(b, int64(t.Shards))
	}
	return appendInt(b, int64(t.Channels+t.Patterns))
}

func (s *Session) doPublish(c *commandSpec, argv [][]byte) {
	sent := 0
	s.host.WithBroker(func(b *pubsub.Broker) { sent = b.Publish(kindOf(c), argv[1], argv[2]) })
	s.answer(appendInt(s.replyBuffer(), int64(sent)))
	if s.state.Subscriptions.subscribed() && !s.capturing { // its own message comes before later answers
		s.Deliver(s.host.Mail(s.id))
	}
}

func (s *Session) doChannels(c *commandSpec, argv [][]byte) {
	var pattern []byte
	switch len(argv) {
	case 2:
	case 3:
		pattern = argv[2]
	default:
		s.fail("ERR unknown subcommand or wrong number of arguments for '" + string(argv[1]) + "'. Try PUBSUB HELP.")
		return
	}
	var list []string
	s.host.WithBroker(func(b *pubsub.Broker) { list = b.Channels(kindOf(c), pattern) })
	b := appendArray(s.replyBuffer(), len(list))
	for _, name := range list {
		b = appendBulkString(b, name)
	}
	s.answer(b)
}

func (s *Session) doNumSub(c *commandSpec, argv [][]byte) {
	out := appendArray(s.replyBuffer(), 2*(len(argv)-2))
	s.host.WithBroker(func(b *pubsub.Broker) {
		for _, name := range argv[2:] {
			out = appendInt(appendBulk(out, name), int64(b.Members(kindOf(c), string(name))))
		}
	})
	s.answer(out)
}

func (s *Session) doNumPat(*commandSpec, [][]byte) {
	n := 0
	s.host.WithBroker(func(b *pubsub.Broker) { n = b.Count(pubsub.Pattern) })
	s.answer(appendInt(s.replyBuffer(), int64(n)))
}

// Deliver takes messages from the board of the port. They are sent at once, between the answers.
//
// A cache must forget a key at once. But the value may be on its way too, in an answer that waits
// for an earlier one. So while commands are pending, the client is told again behind them.
func (s *Session) Deliver(list []*pubsub.Message) {
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[0].Joins(list[n]) {
			n++
		}
		s.deliver(list[:n])
		list = list[n:]
	}
}

// deliver sends messages that make one.
func (s *Session) deliver(list []*pubsub.Message) {
	m := list[0]
	s.out = s.appendMessage(s.out, list)
	if apart(m) {
		s.share(m.Text, false)
	}
	if m.Kind != pubsub.Invalidate || m.Redirected || s.replies.len() == 0 {
		return
	}
	sl := s.replies.at(s.replies.tail - 1)
	if !sl.done || sl.shared != nil {
		sl = s.replies.push()
		sl.done, sl.buf = true, s.buffer()
	}
	before := len(sl.buf)
	sl.buf = s.appendMessage(sl.buf, list)
	s.behind += len(sl.buf) - before
}

// apart reports whether the text of a message is sent without copying it. All who are sent the message
// have the same text.
func apart(m *pubsub.Message) bool { return len(m.Text) >= longText && m.Kind != pubsub.Invalidate }

// invalidations is the channel on which RESP2 clients are told what to forget.
const invalidations = "__redis__:invalidate"

// appendMessage writes the message that the list makes, but for a text that goes apart.
func (s *Session) appendMessage(b []byte, list []*pubsub.Message) []byte {
	m, r3 := list[0], s.state.Resp3
	switch m.Kind {
	case pubsub.Line:
		if apart(m) {
			return append(b, '+')
		}
		return append(append(append(b, '+'), m.Text...), "\r\n"...)
	case pubsub.Unreachable:
		s.state.Subscriptions.Broken = true
		if !r3 {
			return b
		}
		return appendInt(appendBulkString(appendPush(b, 2, r3), "tracking-redir-broken"), int64(m.Client))
	case pubsub.Invalidate:
		switch {
		case r3:
			b = appendBulkString(appendPush(b, 2, r3), "invalidate")
		case m.Redirected && s.state.Subscriptions.subscribed():
			b = appendBulkString(appendBulkString(appendPush(b, 3, r3), "message"), invalidations)
		default:
			return b
		}
		if m.Text == nil {
			return appendNull(b, r3)
		}
		b = appendArray(b, len(list))
		for _, m := range list {
			b = appendBulk(b, m.Text)
		}
		return b
	case pubsub.Pattern:
		b = appendBulkString(appendBulkString(appendPush(b, 4, r3), "pmessage"), m.Pattern)
	case pubsub.Shard:
		b = appendBulkString(appendPush(b, 3, r3), "smessage")
	default:
		b = appendBulkString(appendPush(b, 3, r3), "message")
	}
	b = appendBulkString(b, m.Name)
	if apart(m) {
		return appendBulkHead(b, len(m.Text))
	}
	return appendBulk(b, m.Text)
}

// leaveBoard ends all that the client is told besides its answers, for RESET.
func (s *Session) leaveBoard() {
	if s.state.Subscriptions == (Subscriptions{}) {
		return
	}
	s.host.WithBroker(func(b *pubsub.Broker) { b.Leave(s.id) })
	s.state.Subscriptions, s.tracking = Subscriptions{}, tracking{}
	s.updateChecks()
}
