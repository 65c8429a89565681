package integration

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// tagPattern matches the start of a tag, <connection.command.offset>, and captures the connection.
var tagPattern = regexp.MustCompile(`<(\d+)\.\d+\.`)

// taggedCommand is a command with its exact reply.
type taggedCommand struct {
	seq   int
	args  []string
	reply string
	// Once the earlier replies have arrived, another connection sends assist. If that is a PUBLISH, message is
	// what this connection receives.
	assist  []string
	message string
}

func (c taggedCommand) String() string {
	return fmt.Sprintf("command %d, %.32q", c.seq, c.args[:min(len(c.args), 4)])
}

// taggedModel draws the commands of one connection, and predicts their replies. Connections share no keys, so
// the replies don't depend on timing.
type taggedModel struct {
	id         int
	rng        *rand.Rand
	subscribed bool // the connection speaks RESP3, so that messages arrive between its replies
	streams    bool // it reads long ranges
	values     [2]string
	list       []string // long enough to be streamed, or empty

	seq          int // of the next command
	pipeline     []taggedCommand
	percentLarge int // of the pipeline's echoes
	requestBytes int // of the pipeline
	replyBytes   int
}

const (
	// The limits of a pipeline keep all clients together below the router's budgets, beyond which it
	// disconnects those that stall for a second.
	maxPipelineRequestBytes = 512 << 10
	maxPipelineReplyBytes   = 2 << 20
	// floodBytes exceeds the socket's buffers and the 1 MiB of unread replies at which the router holds commands.
	floodBytes = 6 << 20
	// streamedBytes exceeds the 128 KiB above which a range is streamed.
	streamedBytes = 160 << 10
)

func encodeBulk(s string) string { return "$" + strconv.Itoa(len(s)) + "\r\n" + s + "\r\n" }

// appendBulks appends an array, or a push message if kind is '>'.
func appendBulks(b []byte, kind byte, elements ...string) []byte {
	b = fmt.Appendf(b, "%c%d\r\n", kind, len(elements))
	for _, e := range elements {
		b = fmt.Appendf(b, "$%d\r\n", len(e))
		b = append(b, e...)
		b = append(b, "\r\n"...)
	}
	return b
}

func encodeBulks(kind byte, elements ...string) string {
	return string(appendBulks(nil, kind, elements...))
}

// makePayload returns more than size bytes for the next command. They consist of tags, so that even a short
// piece shows where it belongs. Each tag is repeated, which makes large payloads cheap.
func (m *taggedModel) makePayload(size int) string {
	var b strings.Builder
	b.Grow(size + 32)
	for b.Len() <= size {
		tag := fmt.Sprintf("<%d.%d.%d>", m.id, m.seq, b.Len())
		for end := min(size, b.Len()+512); b.Len() <= end; {
			b.WriteString(tag)
		}
	}
	return b.String()
}

// drawPayload returns a payload that is large in the given percentage of cases. A few large ones fill an
// iteration of the event loop, so that other readable sockets wait in its queue.
func (m *taggedModel) drawPayload(percentLarge int) string {
	switch n := m.rng.IntN(100); {
	case n < percentLarge:
		return m.makePayload(m.rng.IntN(256 << 10))
	case n < percentLarge+8:
		return m.makePayload(m.rng.IntN(8 << 10))
	default:
		return m.makePayload(m.rng.IntN(100))
	}
}

func (m *taggedModel) key(name any) string { return fmt.Sprintf("<%d.0.%v>", m.id, name) }

// add appends a command to the pipeline. The result is valid until the next call.
func (m *taggedModel) add(reply string, args ...string) *taggedCommand {
	m.pipeline = append(m.pipeline, taggedCommand{seq: m.seq, args: args, reply: reply})
	m.seq++
	m.replyBytes += len(reply)
	for _, arg := range args {
		m.requestBytes += len(arg)
	}
	return &m.pipeline[len(m.pipeline)-1]
}

func (m *taggedModel) takePipeline() []taggedCommand {
	pipeline := m.pipeline
	m.pipeline, m.requestBytes, m.replyBytes = nil, 0, 0
	return pipeline
}

// addSetup creates the connection's keys, and subscribes to its channel.
func (m *taggedModel) addSetup() {
	for i := range m.values {
		m.values[i] = m.makePayload(0)
		m.add("+OK\r\n", "SET", m.key(i), m.values[i])
	}
	if m.subscribed {
		m.add("", "CLIENT", "REPLY", "SKIP") // the reply to HELLO has the version and the client's ID
		m.add("", "HELLO", "3")
		m.add(">3\r\n"+encodeBulk("subscribe")+encodeBulk(m.key("channel"))+":1\r\n", "SUBSCRIBE", m.key("channel"))
	}
}

// addCleanup reads the values that no later write will return, and keeps listings short.
func (m *taggedModel) addCleanup() {
	for i, value := range m.values {
		m.add(encodeBulk(value), "GETDEL", m.key(i))
	}
	m.add(fmt.Sprintf(":%d\r\n", min(len(m.list), 1)), "DEL", m.key("list"))
}

// addMix adds about depth commands. Unless assisted is set, none of them depends on another connection.
func (m *taggedModel) addMix(depth int, assisted bool) {
	m.percentLarge = 25 * min(m.rng.IntN(6), 1) // only pipelines without large values get deep
	for len(m.pipeline) < depth && m.requestBytes < maxPipelineRequestBytes && m.replyBytes < maxPipelineReplyBytes {
		switch n := m.rng.IntN(400); {
		case n < 1:
			m.addListing()
		case n < 7 && m.streams:
			m.addLongRange()
		case n < 13:
			m.addTransaction()
		case n < 100 && assisted:
			m.addBlockingPop()
		case n < 130 && assisted && m.subscribed:
			m.addMessage()
		default:
			m.addPlain()
		}
	}
}

// addPlain adds a command that a transaction may contain. A write returns the value that it replaces, so every
// stored byte is compared.
func (m *taggedModel) addPlain() *taggedCommand {
	i, j := m.rng.IntN(len(m.values)), m.rng.IntN(len(m.values))
	switch n := m.rng.IntN(20); {
	case n < 2:
		old := m.values[i]
		m.values[i] = m.drawPayload(1)
		return m.add(encodeBulk(old), "SET", m.key(i), m.values[i], "GET")
	case n < 3:
		return m.add(encodeBulks('*', m.values[i], m.values[j]), "MGET", m.key(i), m.key(j))
	case n < 6:
		return m.add(encodeBulk(m.values[i]), "GET", m.key(i))
	default:
		return m.addEcho(m.drawPayload(m.percentLarge))
	}
}

func (m *taggedModel) addEcho(payload string) *taggedCommand {
	return m.add(encodeBulk(payload), "ECHO", payload)
}

func (m *taggedModel) addTransaction() {
	m.add("+OK\r\n", "MULTI")
	n := 1 + m.rng.IntN(5)
	replies := fmt.Sprintf("*%d\r\n", n)
	for range n {
		queued := m.addPlain()
		replies += queued.reply
		queued.reply = "+QUEUED\r\n"
	}
	m.add(replies, "EXEC")
}

// addListing adds a command that takes several rounds. Its pattern matches one key, because listings are unordered.
func (m *taggedModel) addListing() {
	key := m.key(m.rng.IntN(len(m.values)))
	if m.rng.IntN(2) == 0 {
		m.add(encodeBulks('*', key), "KEYS", "*"+key)
	} else {
		m.add("*2\r\n"+encodeBulk("0")+encodeBulks('*', key), "SCAN", "0", "MATCH", "*"+key, "COUNT", "65536")
	}
}

func (m *taggedModel) addLongRange() {
	const elementBytes, maxSkipped = 1 << 10, 16
	if len(m.list) == 0 {
		elements := slices.Chunk([]byte(m.makePayload(streamedBytes+maxSkipped*elementBytes)), elementBytes)
		for e := range elements {
			m.list = append(m.list, string(e))
		}
		m.add(fmt.Sprintf(":%d\r\n", len(m.list)), append([]string{"RPUSH", m.key("list")}, m.list...)...)
	}
	skipped := m.rng.IntN(maxSkipped)
	m.add(encodeBulks('*', m.list[skipped:]...), "LRANGE", m.key("list"), strconv.Itoa(skipped), "-1")
}

func (m *taggedModel) addBlockingPop() {
	queue, job := m.makePayload(0), m.drawPayload(1)
	m.add(encodeBulks('*', queue, job), "BLPOP", queue, "0").assist = []string{"RPUSH", queue, job}
}

// addMessage adds a command after which a message arrives, between any two of the later replies.
func (m *taggedModel) addMessage() {
	text := m.drawPayload(1)
	c := m.addEcho(m.makePayload(0))
	c.assist = []string{"PUBLISH", m.key("channel"), text}
	c.message = encodeBulks('>', "message", m.key("channel"), text)
}

// addFlood adds reads whose replies back up into the router, if the client is slow.
func (m *taggedModel) addFlood() {
	old := m.values[0]
	m.values[0] = m.makePayload(256 << 10)
	m.add(encodeBulk(old), "SET", m.key(0), m.values[0], "GET")
	for reply := encodeBulk(m.values[0]); m.replyBytes < floodBytes; {
		m.add(reply, "GET", m.key(0))
		m.addEcho(m.makePayload(0))
	}
	old = m.values[0]
	m.values[0] = m.makePayload(0)
	m.add(encodeBulk(old), "SET", m.key(0), m.values[0], "GET")
}

// addPause pauses all clients. The write behind it is answered only after the pause.
func (m *taggedModel) addPause() {
	mode := []string{"ALL", "WRITE"}[m.rng.IntN(2)]
	m.add("+OK\r\n", "CLIENT", "PAUSE", strconv.Itoa(1+m.rng.IntN(20)), mode)
	m.add(":0\r\n", "DEL", m.key("missing"))
}
