package coord

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/casefile"
)

// TestRounds runs rounds/testdata/rounds: a case is commands that come at once, and what is read,
// written and answered for them, in this order, on both servers if none is named.
//
//	late 1 | set c 7, get c
//
// The keys c, d and f are on servers 0 and 1, and have the value 5. A read asks one server for the
// record, the other for its version. A fetch follows if the value is still missing. Commands with &
// in between are a transaction, and "settled" is no command but step.OpSettled. Before the commands
// can stand:
//
//	old 1     server 1 has an older version of every key, with the value 4
//	away 1    it is not connected
//	late 1    it answers nothing
//	full 1    it has no room
//	cap=0     nor has the journal, for values that no server has
//	failed    the journal has failed
//	one       reads ask only one copy, if it vouches (--read one)
func TestRounds(t *testing.T) {
	casefile.Run(t, "rounds/testdata/rounds", func(t *testing.T, events string) string {
		s := &stage{t: t, rig: newRig(t, wire.DurabilityAlways), disk: map[string][]byte{}}
		s.has = [2]map[string]wire.Frame{{"": found("5")}, {"": found("5")}}
		parts := strings.Split(events, " | ")
		last := len(parts) - 1
		for _, p := range parts[:last] {
			s.begins(strings.Fields(p))
		}
		s.play(strings.Split(parts[last], ", "))
		return strings.Join(s.told, ", ")
	})
}

// stage has the servers and the journal's disk, as far as they matter to the core.
type stage struct {
	*rig
	t      *testing.T
	has    [2]map[string]wire.Frame // what the servers have of each key; "" is for all others
	late   [2]bool
	disk   map[string][]byte
	next   []step.Input // comes in with the next step
	waited int          // milliseconds in which nothing happened
	told   []string
}

// found is a server's answer with a record. Its version is the value.
func found(value string) wire.Frame {
	h := kv.Head{Version: kv.Version{Seq: uint64(value[0]), Router: 1}, Kind: kv.Live, Length: 1}
	h.Checksum = kv.Checksum(h.Kind, 0, []byte(value))
	return wire.Frame{Head: h, Value: []byte(value)}
}

func (s *stage) begins(words []string) {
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
			s.has[i][""] = found("4")
		case "away":
			s.step(step.Input{Kind: step.InLinkDown, Link: step.LinkID(i + 1)})
		case "late":
			s.late[i] = true
		case "full":
			s.core.peers.Servers[i].Room = wire.Full
		default:
			s.t.Fatalf("there is no %q", words)
		}
	}
}

// play has clients send the commands, and goes on until all are answered.
func (s *stage) play(commands []string) {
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
		s.answers()
		if left -= len(s.e.Replies); left == 0 {
			return
		}
		s.servers()
		s.journal()
		if s.waited > 10_000 {
			s.t.Fatalf("%q: %d are not answered after %q", commands, left, s.told)
		}
	}
}

// request is a command, or a transaction of several.
func (s *stage) request(lines []string) step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: 1}
	if lines[0] == "settled" {
		in.Op = step.OpSettled
		return in
	}
	for _, l := range lines {
		argv := bytes.Fields([]byte(l))
		do := command.Table[slices.IndexFunc(command.Table, func(c *command.Command) bool { return c.Name == string(argv[0]) })]
		var a command.Args
		if text := do.Read(argv, &a, 1); text != "" {
			s.t.Fatal(l, text)
		}
		p, _ := step.NewStatement(do, argv, &a, 0)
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

func (s *stage) tell(what string) {
	if s.waited > 0 {
		what = fmt.Sprintf("after %d ms ", s.waited) + what
	}
	s.waited = 0
	s.told = append(s.told, what)
}

func (s *stage) answers() {
	var all []string
	for _, r := range s.e.Replies {
		if r.Code == step.ReplyFault {
			r.Code, r.Text = command.Error, r.Fault.Prefix()
		}
		all = append(all, resptest.Shown(&r, s.e.Bytes[r.Bytes.From:r.Bytes.To]))
	}
	if all != nil {
		s.tell("answer " + strings.Join(all, " "))
	}
}

// servers carries out what the servers were sent. It tells what rounds have sent, but no early correction.
func (s *stage) servers() {
	var order []string
	to := map[string]reqtable.Copies{}
	for i := range s.has {
		for rest := s.e.Lanes[i].Buf; len(rest) > 0; {
			n := int(binary.LittleEndian.Uint32(rest)) + 4
			var f wire.Frame
			if err := wire.Decode(rest[:n], &f); err != nil {
				s.t.Fatal(err)
			}
			rest = rest[n:]
			what := s.serve(i, &f)
			if what != "" && s.core.peers.Servers[i].Lane.From(f.RequestID).From.Asker() == peers.ByRound {
				if to[what] == 0 {
					order = append(order, what)
				}
				to[what] |= 1 << i
			}
		}
	}
	for _, what := range order {
		s.tell(what + named("on", to[what]))
	}
}

// named is the server of a set, behind a word such as "on". If it has both, named is empty.
func named(word string, set reqtable.Copies) string {
	if set.Count() == 2 {
		return ""
	}
	return fmt.Sprint(" ", word, " ", set.First())
}

// serve has a server answer a frame, and says what that was.
func (s *stage) serve(i int, f *wire.Frame) (what string) {
	key := string(f.Key)
	out, ok := s.has[i][key]
	if !ok {
		out = s.has[i][""]
	}
	switch {
	case f.Type == wire.Read && f.Code == wire.ReadFull:
		what = "fetch " + key
	case f.Type == wire.Read:
		what = "read " + key
	case f.Type == wire.Apply && f.Head.Kind == kv.Tombstone:
		what = "delete " + key
	case f.Type == wire.Apply:
		what = "write " + key + "=" + string(f.Value)
	default:
		return ""
	}
	if f.Type == wire.Apply && f.Head.Newer(out.Head) {
		out = wire.Frame{Head: f.Head, Value: bytes.Clone(f.Value)}
		s.has[i][key] = out
	}
	if out.Type, out.RequestID = f.Type+1, f.RequestID; !s.late[i] {
		s.next = append(s.next, step.Input{Kind: step.InFrame, Link: step.LinkID(i + 1), Bytes: wire.Append(nil, &out)})
	}
	return what
}

// journal carries out what the journal was sent. Of that it tells who is owed more than before, and what
// rounds read.
func (s *stage) journal() {
	at := func(r step.Range) []byte { return bytes.Clone(s.e.JournalBytes[r.From:r.To]) }
	for _, op := range s.e.Journal {
		key, value := at(op.Key), at(op.Value)
		row, before := rows.ReadRow(key, value), rows.ReadRow(key, s.disk[string(key)])
		more := row.Hint.Owed
		if row.Hint.Head == before.Hint.Head {
			more &^= before.Hint.Owed
		}
		if more != 0 {
			s.tell("owe " + string(row.Key) + named("to", more))
		}
		s.disk[string(key)] = value
	}
	for _, r := range s.e.JournalReads {
		if peers.From(uint32(r.Token)).Asker() == peers.ByRound {
			s.tell("fetch " + string(rows.ReadRow(at(r.Key), nil).Key) + " from the journal")
		}
		s.next = append(s.next, step.Input{Kind: step.InJournalRow, Token: r.Token, Found: true, Bytes: s.disk[string(at(r.Key))]})
	}
	if s.e.JournalSeq > 0 {
		s.next = append(s.next, step.Input{Kind: step.InJournalSynced, Seq: s.e.JournalSeq})
	}
}
