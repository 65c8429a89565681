package coord

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	_ "github.com/distributedstorage/ds/internal/command/types" // completes command.Table
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/casefile"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestRounds runs rounds/testdata/rounds. A case is a set of simultaneous commands, followed by the
// resulting reads, writes and replies in order. These apply to both servers unless one is named.
//
//	late 1 | set c 7, get c
//
// The keys c, d and f are on servers 0 and 1, with the value 5. A read asks one server for the record and
// the other for its version. A fetch follows if the value is still missing. Commands joined by & form a
// transaction, and "settled" stands for step.OpSettled. These conditions may precede the commands:
//
//	old 1     server 1 has an older version of every key, with the value 4
//	away 1    server 1 is down
//	late 1    server 1 never responds
//	full 1    server 1 has no capacity
//	cap=0     the buffer has no capacity
//	failed    the journal has failed
//	one       reads query a single authoritative replica (--read one)
func TestRounds(t *testing.T) {
	casefile.Run(t, "rounds/testdata/rounds", func(t *testing.T, events string) string {
		s := &scenario{t: t, rig: newRig(t, wire.DurabilityAlways), disk: map[string][]byte{}}
		s.records = [2]map[string]wire.Frame{{"": recordFrame("5")}, {"": recordFrame("5")}}
		parts := strings.Split(events, " | ")
		last := len(parts) - 1
		for _, p := range parts[:last] {
			s.applyCondition(strings.Fields(p))
		}
		s.play(strings.Split(parts[last], ", "))
		return strings.Join(s.trace, ", ")
	})
}

// scenario simulates the servers and the journal for one case, and records a trace.
type scenario struct {
	*rig
	t       *testing.T
	records [2]map[string]wire.Frame // each server's records by key; "" is the default
	late    [2]bool
	disk    map[string][]byte
	next    []step.Input // inputs of the next step
	waited  int          // milliseconds since the last trace entry
	trace   []string
}

// recordFrame returns a read response whose version is derived from its value.
func recordFrame(value string) wire.Frame {
	h := kv.Head{Version: kv.Version{Seq: uint64(value[0]), Router: 1}, Kind: kv.Live, Length: 1}
	h.Checksum = kv.Checksum(h.Kind, 0, []byte(value))
	return wire.Frame{Head: h, Value: []byte(value)}
}

func (s *scenario) applyCondition(words []string) {
	switch strings.Join(words, " ") {
	case "cap=0":
		s.core.base.Config.BufferCap = 0
		return
	case "one":
		s.core.base.Config.ReadOne = true
		return
	case "failed":
		s.step(step.Input{Kind: step.InJournalFailed})
		return
	}
	if len(words) == 1 {
		s.t.Fatalf("there is no %q", words)
	}
	for _, w := range words[1:] {
		switch i := int(w[0] - '0'); words[0] {
		case "old":
			s.records[i][""] = recordFrame("4")
		case "away":
			s.step(step.Input{Kind: step.InLinkDown, Link: step.LinkID(i + 1)})
		case "late":
			s.late[i] = true
		case "full":
			s.core.peers.Servers[i].Room = wire.CapacityFull
		default:
			s.t.Fatalf("there is no %q", words)
		}
	}
}

// play sends the commands, and steps the core until all have replies.
func (s *scenario) play(commands []string) {
	for _, c := range commands {
		s.next = append(s.next, s.request(strings.Split(c, " & ")))
	}
	for left := len(commands); ; {
		if len(s.next) == 0 {
			s.waited += step.TickInterval
			s.now.Mono += step.TickInterval * 1e6
			s.next = append(s.next, step.Input{Kind: step.InTick})
		}
		s.step(s.next...)
		s.next = nil
		s.traceReplies()
		if left -= len(s.e.Replies); left == 0 {
			return
		}
		s.runServers()
		s.runJournal()
		if s.waited > 10_000 {
			s.t.Fatalf("%q: %d have no reply after %q", commands, left, s.trace)
		}
	}
}

// request builds the input for a command or a transaction.
func (s *scenario) request(lines []string) step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: 1}
	if lines[0] == "settled" {
		in.Op = step.OpSettled
		return in
	}
	for _, l := range lines {
		argv := bytes.Fields([]byte(l))
		do := command.Table[slices.IndexFunc(command.Table, func(c *command.Command) bool {
			return c.Name == string(argv[0]) || strings.HasPrefix(l, strings.Replace(c.Name, "|", " ", 1)+" ")
		})]
		var a command.Args
		if text := do.ParseArgs(argv, &a, 1); text != "" {
			s.t.Fatal(l, text)
		}
		p := step.NewStatement(do, argv, &a, 0)
		in.Statements = append(in.Statements, p)
	}
	if p := &in.Statements[0]; len(lines) > 1 {
		in.Op = step.OpExec
	} else if len(p.Keys) == 1 {
		a := &p.Args[0]
		in.Op, in.Cmd, in.Key, in.Flags, in.N, in.M, in.Value = step.OpCommand, p.Cmd, p.Keys[0], a.Flags, a.N, a.M, a.Value
	}
	return in
}

func (s *scenario) addTrace(entry string) {
	if s.waited > 0 {
		entry = fmt.Sprintf("after %d ms ", s.waited) + entry
	}
	s.waited = 0
	s.trace = append(s.trace, entry)
}

func (s *scenario) traceReplies() {
	var all []string
	for _, r := range s.e.Replies {
		if r.Code == step.ReplyFault {
			r.Code, r.Text = command.Error, r.Fault.Prefix()
		}
		all = append(all, resptest.FormatReply(&r, s.e.Bytes[r.Bytes.From:r.Bytes.To]))
	}
	if all != nil {
		s.addTrace("answer " + strings.Join(all, " "))
	}
}

// runServers executes the frames sent to the servers. It traces those of rounds, but not early correction.
func (s *scenario) runServers() {
	var order []string
	to := map[string]reqtable.Copies{}
	for i := range s.records {
		for rest := s.e.Lanes[i].Buf; len(rest) > 0; {
			n := int(binary.LittleEndian.Uint32(rest)) + 4
			var f wire.Frame
			require.NoError(s.t, wire.Decode(rest[:n], &f))
			rest = rest[n:]
			entry := s.serve(i, &f)
			if entry != "" && s.core.peers.Servers[i].Lane.From(f.RequestID).From.Caller() == peers.ByRound {
				if to[entry] == 0 {
					order = append(order, entry)
				}
				to[entry] |= 1 << i
			}
		}
	}
	for _, entry := range order {
		s.addTrace(entry + serverSuffix("on", to[entry]))
	}
}

// serverSuffix names the server in set after a preposition. It is empty if set has both.
func serverSuffix(word string, set reqtable.Copies) string {
	if set.Count() == 2 {
		return ""
	}
	return fmt.Sprint(" ", word, " ", set.First())
}

// serve responds to a frame as server i, and returns its trace entry.
func (s *scenario) serve(i int, f *wire.Frame) (entry string) {
	key := string(f.Key)
	out, ok := s.records[i][key]
	if !ok {
		out = s.records[i][""]
	}
	switch {
	case f.Type == wire.Read && f.Code == wire.ReadFull:
		entry = "fetch " + key
	case f.Type == wire.Read:
		entry = "read " + key
	case f.Type == wire.Apply && f.Head.Kind == kv.Tombstone:
		entry = "delete " + key
	case f.Type == wire.Apply:
		entry = "write " + key + "=" + string(f.Value)
	default:
		return ""
	}
	if f.Type == wire.Apply && f.Head.Newer(out.Head) {
		out = wire.Frame{Head: f.Head, Value: bytes.Clone(f.Value)}
		s.records[i][key] = out
	}
	if out.Type, out.RequestID = f.Type+1, f.RequestID; !s.late[i] {
		s.next = append(s.next, step.Input{Kind: step.InFrame, Link: step.LinkID(i + 1), Bytes: wire.Append(nil, &out)})
	}
	return entry
}

func (s *scenario) putRow(key, value []byte) error {
	row, before := rows.ReadRow(key, value), rows.ReadRow(key, s.disk[string(key)])
	more := row.Hint.Owed
	if row.Hint.Head == before.Hint.Head {
		more &^= before.Hint.Owed
	}
	if more != 0 {
		s.addTrace("owe " + string(row.Key) + serverSuffix("to", more))
	}
	s.disk[string(key)] = value
	return nil
}

// runJournal executes the journal operations. It traces new hints, and reads by rounds.
func (s *scenario) runJournal() {
	at := func(r step.Range) []byte { return bytes.Clone(s.e.JournalBytes[r.From:r.To]) }
	for _, op := range s.e.Journal {
		key, value := at(op.Key), at(op.Value)
		_ = rows.Ungroup(s.putRow)(key, value)
	}
	for _, r := range s.e.JournalReads {
		if peers.From(uint32(r.Token)).Caller() == peers.ByRound {
			s.addTrace("fetch " + string(rows.ReadRow(at(r.Key), nil).Key) + " from the journal")
		}
		s.next = append(s.next, step.Input{Kind: step.InJournalRow, Token: r.Token, Found: true, Bytes: s.disk[string(at(r.Key))]})
	}
	if s.e.JournalSeq > 0 {
		s.next = append(s.next, step.Input{Kind: step.InJournalSynced, Seq: s.e.JournalSeq})
	}
}
