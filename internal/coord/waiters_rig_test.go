package coord

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// queueRig is a core whose servers and journal keep records in memory. A client is a letter.
type queueRig struct {
	*rig
	t       *testing.T
	stored  map[string]wire.Frame // the servers' records, by database and key
	disk    map[string][]byte     // the journal's rows
	due     []step.Input          // responses that the core has not received yet
	replies []string              // "client=reply"
	reads   int                   // of whole records
	writes  int                   // of new versions
	links   step.LinkID           // added to the link of each server

	onReply func(step.Reply)               // replaces replies, unless it is nil
	onStep  func()                         // follows each step, unless it is nil
	onFrame func(step.LinkID, *wire.Frame) // sees each request to a server, unless it is nil
}

func newQueueRig(t *testing.T) *queueRig {
	return &queueRig{rig: newRig(t, wire.DurabilityAlways), t: t, stored: map[string]wire.Frame{}, disk: map[string][]byte{}}
}

// input builds the input for a line such as "a blpop q 0". Commands joined by & form a transaction.
func (q *queueRig) input(line string) step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: step.ConnID(line[0])}
	switch words := strings.Fields(line); words[1] {
	case "closes":
		in.Kind = step.InClientClosed
	case "cancels":
		in.Kind = step.InCancelWait
	case "settled":
		in.Op = step.OpSettled
	case "unblocks":
		in.Op, in.N, in.M = step.OpUnblock, int64(words[2][0]), int64(len(words)-3)
	default:
		request := (&scenario{t: q.t}).request(strings.Split(line[2:], " & "))
		if p := request.Statements; len(p) == 1 && (p[0].Cmd.Blocks() || slices.Contains(words, "block")) {
			request.Op, request.Cmd, request.Key = step.OpBlocking, nil, nil
		}
		request.Conn = in.Conn
		return request
	}
	return in
}

// deliver steps the core once, and queues the responses of the servers and the journal.
func (q *queueRig) deliver(in ...step.Input) {
	q.step(in...)
	if q.onStep != nil {
		q.onStep()
	}
	require.NoError(q.t, q.core.auditOperations())
	for _, r := range q.e.Replies {
		if q.onReply != nil {
			q.onReply(r)
			continue
		}
		text := "cancelled"
		if r.Code == step.ReplyFault {
			text = r.Fault.Prefix()
		} else if r.Code == command.Error {
			text, _, _ = strings.Cut(r.Text, " ")
		} else if r.Code != step.ReplyCancelled {
			text = resptest.FormatReply(&r, q.e.Bytes[r.Bytes.From:r.Bytes.To])
		}
		q.replies = append(q.replies, string(rune(r.Conn))+"="+text)
	}
	for _, lane := range q.e.Lanes {
		for rest := lane.Buf; len(rest) > 0; {
			n := int(binary.LittleEndian.Uint32(rest)) + 4
			q.serve(lane.Link, rest[:n])
			rest = rest[n:]
		}
		for _, large := range lane.Large {
			head := lane.Heads[large.Head.From:large.Head.To]
			q.due = append(q.due, step.Input{Kind: step.InLargeSent, Link: lane.Link, Tag: binary.LittleEndian.Uint64(head[16:])})
			q.serve(lane.Link, slices.Concat(head, large.Value))
		}
	}
	at := func(r step.Range) []byte { return bytes.Clone(q.e.JournalBytes[r.From:r.To]) }
	for _, op := range q.e.Journal {
		q.disk[string(at(op.Key))] = at(op.Value)
	}
	for _, r := range q.e.JournalReads {
		q.due = append(q.due, step.Input{Kind: step.InJournalRow, Token: r.Token, Found: true, Bytes: q.disk[string(at(r.Key))]})
	}
	if q.e.JournalSeq > 0 {
		q.due = append(q.due, step.Input{Kind: step.InJournalSynced, Seq: q.e.JournalSeq})
	}
}

// serve responds to a read or a write.
func (q *queueRig) serve(link step.LinkID, frame []byte) {
	var f wire.Frame
	require.NoError(q.t, wire.Decode(frame, &f))
	if q.onFrame != nil {
		q.onFrame(link, &f)
	}
	name := string(rune(f.DB)) + string(f.Key)
	out, found := q.stored[name]
	switch {
	case f.Type == wire.Apply:
		if f.Head.Newer(out.Head) {
			value := bytes.Clone(f.Value)
			if _, d := wire.CutBase(f.Value); f.Delta {
				value = delta.Apply(nil, out.Value, d)
			}
			q.stored[name] = wire.Frame{Head: f.Head, Value: value}
			q.writes++
		}
		out = wire.Frame{Head: f.Head}
	case f.Type != wire.Read:
		return
	case !found:
		out.Code = wire.StatusNone
	case f.Code != wire.ReadFull && len(out.Value) > wire.LargeValue:
		out.Value = nil
	}
	if f.Type == wire.Read && f.Code != wire.ReadHead {
		q.reads++
	}
	out.Type, out.RequestID = f.Type+1, f.RequestID
	q.due = append(q.due, step.Input{Kind: step.InFrame, Link: link, Bytes: wire.Append(nil, &out)})
}

// respond delivers the first n of the responses that are due.
func (q *queueRig) respond(n int) {
	in := slices.Clone(q.due[:n])
	q.due = q.due[n:]
	q.deliver(in...)
}

// settle delivers responses until none is due.
func (q *queueRig) settle() {
	for steps := 0; len(q.due) > 0; steps++ {
		if q.respond(len(q.due)); steps > 1000 {
			q.t.Fatal("the core does not come to rest")
		}
	}
}

// wait lets time pass, with the ticks that the core asks for.
func (q *queueRig) wait(millis int64) {
	for end := q.now.Mono + millis*1e6; q.e.TickAt <= end; q.settle() {
		q.now.Wall += (q.e.TickAt - q.now.Mono) / 1e6
		q.now.Mono = q.e.TickAt
		q.deliver(step.Input{Kind: step.InTick})
	}
}

// act performs an event that involves no client, and reports whether the words are one.
func (q *queueRig) act(words []string) bool {
	switch words[0] {
	case "respond":
		q.respond(len(q.due))
	case "wait":
		millis, _ := strconv.ParseInt(words[1], 10, 64)
		q.wait(millis)
	case "down":
		q.due = slices.DeleteFunc(q.due, func(in step.Input) bool { return in.Kind == step.InFrame })
		q.deliver(step.Input{Kind: step.InLinkDown, Link: q.links + 1}, step.Input{Kind: step.InLinkDown, Link: q.links + 2},
			step.Input{Kind: step.InLinkDown, Link: q.links + 3})
	case "up":
		q.links += 3
		for s := range 3 {
			link, session := q.links+step.LinkID(s+1), &wire.Session{Protocol: wire.ProtocolVersion, Lanes: 1, Number: placement.Server(s), Store: kv.ID{9, byte(s)}, ApplySequence: 1}
			q.deliver(step.Input{Kind: step.InHello, Link: link, Bytes: wire.Append(nil, &wire.Frame{Type: wire.Hello, Seq: 1, Session: session})})
			q.settle()
			session.ApplySequence++
			q.deliver(step.Input{Kind: step.InFrame, Link: link, Bytes: wire.Append(nil, &wire.Frame{Type: wire.Ready, Seq: 2, Session: session})})
		}
	case "surfaces":
		q.stored["\x00"+words[1]] = q.stored["\x00"+words[2]]
	case "failed":
		q.deliver(step.Input{Kind: step.InJournalFailed})
	case "fenced":
		q.core.begin(q.now, &q.e)
		q.e.Reset()
		q.core.fencing.Abandon()
		for _, r := range q.e.Replies {
			q.replies = append(q.replies, string(rune(r.Conn))+"="+fault.NotServing.Prefix())
		}
	default:
		return false
	}
	return true
}
