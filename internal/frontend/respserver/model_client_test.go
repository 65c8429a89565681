//go:build linux && !portable

package respserver

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// ending is how a modelClient ends its connection.
type ending int

const (
	staysOpen  ending = iota
	quits             // and sends more commands behind QUIT
	halfCloses        // with TLS, perhaps only by a close_notify
	closes            // without reading its replies
	endings
)

// modelCommand is a command with its only correct reply.
type modelCommand struct {
	request, reply string
	blocks         bool
	logLength      int // of the client's log, after the command
}

// modelClient sends a script, in which it appends tagged payloads to a log of its own, and reads them back.
type modelClient struct {
	name    string
	socket  *fakeSocket
	conn    *Conn
	ending  ending
	uploads bool // most of its payloads need the request budget

	script   []modelCommand
	log      string // after the whole script
	replies  string // to the whole script
	received int    // bytes of replies

	wire      clientWire
	tls       *tls.Conn // nil without TLS
	sendsFIN  bool      // behind wire.unsent
	readsLate bool      // only after it has sent everything

	harmed   bool // by a reset, a kill or a lost snapshot
	stopped  bool
	hasQuit  bool // its session starts no more commands
	wasHeld  bool // at that moment, a pause held its next command
	heldAt   int  // length of the log when the client was gone and its next command held; -1 = that never happened
	detached bool

	lingersUntil time.Time // a stop must not close its socket earlier, unless its input has ended

	turns turnCounts
	jobs  []modelDelivery
}

// clientWire is the client's end of the connection, below TLS.
type clientWire struct {
	net.Conn         // carries the TLS handshake; nil afterwards
	unsent, incoming []byte
}

func (w *clientWire) Write(b []byte) (int, error) {
	if w.Conn != nil {
		return w.Conn.Write(b)
	}
	w.unsent = append(w.unsent, b...)
	return len(b), nil
}

func (w *clientWire) Read(b []byte) (int, error) {
	if w.Conn != nil {
		return w.Conn.Read(b)
	}
	if len(w.incoming) == 0 {
		return 0, netpoll.ErrAgain
	}
	n := copy(b, w.incoming)
	w.incoming = w.incoming[n:]
	return n, nil
}

func (*clientWire) SetWriteDeadline(time.Time) error { return nil }

func bulk(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }

func encodeCommand(words ...string) string {
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, w := range words {
		text += bulk(w)
	}
	return text
}

// drawPayload returns a text that names its client and command throughout. Some exceed exemptBytes.
func (k *modelClient) drawPayload(r *rand.Rand) string {
	tag := fmt.Sprintf("<%s.%d>", k.name, len(k.script))
	size := []int{8, 8, 8, 300, 3000, 2 * exemptBytes}[r.IntN(6)]
	if k.uploads && r.IntN(2) == 0 {
		size = 2 * exemptBytes
	}
	return strings.Repeat(tag, 1+(size/2+r.IntN(size))/len(tag))
}

func (k *modelClient) add(reply string, words ...string) {
	k.script = append(k.script, modelCommand{encodeCommand(words...), reply, words[0] == "BLPOP", len(k.log)})
	k.replies += reply
}

func (k *modelClient) addCommand(r *rand.Rand) {
	payload := k.drawPayload(r)
	switch r.IntN(13) {
	case 0, 1:
		k.add(bulk(payload), "ECHO", payload)
	case 2:
		k.add(bulk(k.log), "GET", k.name)
	case 3:
		k.add("*2\r\n"+bulk(modelQueue)+bulk(modelJob), "BLPOP", modelQueue, "0")
	case 4:
		k.add(longReply, "LRANGE", modelList, "0", "-1")
	case 5:
		k.add("*1\r\n"+bulk(k.name), "KEYS", k.name)
	case 6:
		k.addTransaction(r, payload)
	case 7: // many arguments, of which the last may be long
		keys := slices.Repeat([]string{strings.Repeat("k", 2000)}, r.IntN(24))
		k.add(":0\r\n", slices.Concat([]string{"DEL"}, keys, []string{payload})...)
	default:
		k.addAppend(payload)
	}
}

// largeTransaction exceeds the bytes that a session queues outside the request budget.
const largeTransaction = 300 << 10

// addTransaction adds one that appends the payload to the log. Keys that do not exist make some large.
func (k *modelClient) addTransaction(r *rand.Rand, payload string) {
	k.add("+OK\r\n", "MULTI")
	k.add("+QUEUED\r\n", "APPEND", k.name, payload)
	deletions, key := 0, strings.Repeat("k", 3000<<r.IntN(5))
	if r.IntN(2) == 0 {
		deletions = (largeTransaction + r.IntN(largeTransaction/3)) / len(key)
	}
	for range deletions {
		k.add("+QUEUED\r\n", "DEL", key)
	}
	if r.IntN(5) == 0 {
		k.add("+OK\r\n", "DISCARD")
		return
	}
	k.log += payload
	k.add(fmt.Sprintf("*%d\r\n:%d\r\n%s", 1+deletions, len(k.log), strings.Repeat(":0\r\n", deletions)), "EXEC")
}

func (k *modelClient) addAppend(payload string) {
	k.log += payload
	k.add(fmt.Sprintf(":%d\r\n", len(k.log)), "APPEND", k.name, payload)
}

// writeScript draws the commands, and queues them for the network.
func (k *modelClient) writeScript(r *rand.Rand) {
	k.addAppend(k.drawPayload(r))
	for range draw.Burst(r, 10) - 1 { // more than the small values of MaxPending and writesInPlace
		k.addCommand(r)
	}
	if k.ending == quits {
		k.add("+OK\r\n", "QUIT")
	}
	var to io.Writer = &k.wire
	if k.tls != nil {
		to = k.tls
	}
	for _, cmd := range k.script {
		_, _ = io.WriteString(to, cmd.request)
	}
	if k.ending == quits {
		_, _ = io.WriteString(to, encodeCommand("APPEND", k.name, k.drawPayload(r)))
	}
	k.sendsFIN = k.ending == halfCloses || k.ending == closes
	if k.ending == halfCloses && k.tls != nil {
		_ = k.tls.CloseWrite()
		k.sendsFIN = r.IntN(2) == 0
	}
}

func (k *modelClient) canSend() bool {
	s := k.socket
	if len(k.wire.unsent) == 0 {
		return k.sendsFIN && !s.broken
	}
	return !s.broken && (len(s.unread) < s.capacity || s.closed)
}

func (k *modelClient) send(r *rand.Rand) {
	if len(k.wire.unsent) == 0 {
		k.socket.gotFIN, k.sendsFIN = true, false
		return
	}
	n := drawSize(r, min(len(k.wire.unsent), max(1, k.socket.capacity-len(k.socket.unread))))
	k.socket.arrive(k.wire.unsent[:n])
	k.wire.unsent = k.wire.unsent[n:]
}

func (k *modelClient) canRead() bool {
	waits := k.readsLate && len(k.wire.unsent) > 0
	return len(k.socket.unsent) > 0 && !waits
}

// read moves some output to the client, and returns an error unless that continues the correct replies.
func (k *modelClient) read(r *rand.Rand) error {
	s := k.socket
	if k.ending == closes && s.gotFIN {
		s.reset()
		return nil
	}
	n := drawSize(r, len(s.unsent))
	k.wire.incoming, s.unsent = append(k.wire.incoming, s.unsent[:n]...), s.unsent[n:]
	var from io.Reader = &k.wire
	if k.tls != nil {
		from = k.tls
	}
	var got bytes.Buffer
	if _, err := got.ReadFrom(from); err != nil && err != netpoll.ErrAgain {
		return err
	}
	if want := k.replies[k.received:]; !strings.HasPrefix(want, got.String()) {
		return fmt.Errorf("after %d bytes it reads %.80q, not %.80q", k.received, got.String(), want)
	}
	k.received += got.Len()
	return nil
}

// listDueCommands returns the commands that must have run and have their replies, given the client's final log.
func (k *modelClient) listDueCommands(log string) []modelCommand {
	hungUp := k.ending == halfCloses || k.ending == closes
	firstBlocking := slices.IndexFunc(k.script, func(c modelCommand) bool { return c.blocks })
	switch {
	case k.harmed, k.stopped && k.socket.broken: // input after the linger may reset the connection
		return nil
	case k.stopped || hungUp && k.wasHeld:
		return k.script[:1+slices.IndexFunc(k.script, func(c modelCommand) bool { return c.logLength == len(log) })]
	case hungUp && firstBlocking >= 0:
		return k.script[:firstBlocking]
	}
	return k.script
}

// checkOutcome returns an error unless the client's log and replies are right for the way in which it has ended.
func (k *modelClient) checkOutcome(log string) error {
	due := k.listDueCommands(log)
	dueLog, dueReplies := 0, 0
	for _, cmd := range due {
		dueLog, dueReplies = cmd.logLength, dueReplies+len(cmd.reply)
	}
	switch {
	case !strings.HasPrefix(k.log, log):
		return fmt.Errorf("its log of %d bytes has commands that it did not send, or not in that order", len(log))
	case len(log) < dueLog:
		return fmt.Errorf("its log has %d of %d bytes", len(log), dueLog)
	case k.heldAt >= 0 && len(log) > k.heldAt:
		return fmt.Errorf("a held command ran after the client had gone")
	case k.received < dueReplies && k.ending != closes:
		return fmt.Errorf("it got %d of %d bytes of replies", k.received, dueReplies)
	case k.detached != (k.harmed || k.stopped || k.ending != staysOpen):
		return fmt.Errorf("detached is %t", k.detached)
	}
	return nil
}
