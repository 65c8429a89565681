package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// serialListings runs a trial's KEYS and DBSIZE commands with the code of the front end. Each is one call of the
// history, and consists of several requests: its parts.
type serialListings struct {
	commands []*serialListing
	parts    []listingPart // by tag, from firstPartTag
}

type serialListing struct {
	call    *serialCall
	keys    *loneCommand
	failure step.Reply // of the latest part that has failed
}

type listingPart struct {
	of  *serialListing
	tag uint64 // the front end's
}

const firstPartTag = 1 << 40

// startListing begins such a command. With a short reply limit, KEYS collects the changes after each page.
func (w *serialTrial) startListing(c *serialCall) {
	limits := resp.DefaultLimits()
	limits.MaxReply = drawOne(w.rng, 200, limits.MaxReply)
	l := &serialListing{call: c, keys: startLoneCommand(limits, c.line)}
	w.listings.commands = append(w.listings.commands, l)
	w.sendParts(l)
}

// finishListings runs the commands as far as they get without the clock.
func (w *serialTrial) finishListings() {
	for sent := 0; sent < len(w.listings.parts); {
		sent = len(w.listings.parts)
		w.Settle()
		w.continueListings()
	}
}

func (w *serialTrial) continueListings() {
	for _, l := range w.listings.commands {
		w.sendParts(l)
	}
}

// sendParts sends the requests that are ready. After the first page, it skips the partitions without keys
// itself, because a blocked range would list them all.
func (w *serialTrial) sendParts(l *serialListing) {
	for again := true; again && l.call.outcome == callPending; {
		again = false
		for _, in := range l.keys.takeRequests() {
			at, hasKeys := slices.BinarySearch(w.partitions, in.Hash.Partition())
			if in.Op == step.OpListRange && in.Hash != 0 && !hasKeys {
				empty := step.Reply{Code: step.ReplyList, Tag: in.Tag, StoredDB: w.StoredDB(0)}
				if at < len(w.partitions) {
					empty.N = int64(w.partitions[at].First())
				}
				l.keys.complete(&empty, nil)
				again = true
				continue
			}
			if in.Op == step.OpListRange {
				in.N = int64(w.pageKeys)
			}
			tag := firstPartTag + uint64(len(w.listings.parts))
			w.listings.parts = append(w.listings.parts, listingPart{l, in.Tag})
			in.Conn, in.Tag = l.call.in.Conn, tag
			w.note("call %d sends a request of type %d from %x", l.call.in.Tag, in.Op, in.Hash)
			w.Router.Step(in)
		}
	}
}

// completePart passes a response to the front end, and records the reply after the last.
func (w *serialTrial) completePart(r step.Reply, body []byte) {
	part := w.listings.parts[r.Tag-firstPartTag]
	l := part.of
	r.Tag = part.tag
	if r.Code == step.ReplyFault || r.Code == command.Error {
		l.failure = r
	}
	reply := l.keys.complete(&r, body)
	if reply == "" {
		return
	}
	r, body = step.Reply{Code: step.ReplyList}, nil
	if reply[0] == '-' {
		r = l.failure
	}
	keys := parseStrings(reply)
	if reply[0] == ':' { // a count is compared like a listing of that many keys
		n, _ := strconv.Atoi(strings.TrimSpace(reply[1:]))
		keys = slices.Repeat([]string{"counted"}, n)
	}
	for _, key := range keys {
		body = wire.AppendEntry(body, &wire.Entry{Head: kv.Head{Kind: kv.Live}, Key: []byte(key)})
	}
	r.Tag = l.call.in.Tag
	w.recordReply(r, body)
}

// loneCommand is a session with one command, whose requests a test passes to the core.
type loneCommand struct {
	session  *resp.Session
	requests []step.Input
}

func startLoneCommand(limits resp.Limits, line string) *loneCommand {
	session := resp.New(1, &limits, &frontEnd{users: acl.New("")})
	return &loneCommand{session, session.Feed([]byte(line+"\r\n"), nil)}
}

// takeRequests returns the requests that can be sent now.
func (c *loneCommand) takeRequests() (requests []step.Input) {
	requests, c.requests = c.requests, nil
	if c.session.Runnable() {
		requests = c.session.Resume(requests)
	}
	return requests
}

// complete consumes a response. After the last, it returns the encoded reply.
func (c *loneCommand) complete(r *step.Reply, body []byte) string {
	c.session.Complete(r, body)
	return string(c.session.Out())
}

// parseStrings returns the bulk strings of an encoded reply. None may have a line break, or start with $.
func parseStrings(reply string) (values []string) {
	lines := strings.Split(reply, "\r\n")
	for i, line := range lines {
		if strings.HasPrefix(line, "$") {
			values = append(values, lines[i+1])
		}
	}
	return values
}
