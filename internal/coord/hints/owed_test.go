package hints

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/slow"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/casefile"
)

// TestOwed runs testdata/owed: a case is the events on one key, and who is owed what in the end, or
// the answer to a question.
//
//	write v1 | confirm 0 | note 1 | confirm 1
//
// The key has copies 0 and 1, and both are connected. A record is vN (a value) or dN (a delete). The
// events:
//
//	write v2          it is under way from now on, until it is answered or another write follows
//	confirm 0 v2      copy 0 has that record on disk; without a version: that of the write
//	note 0 1          these copies miss the write; rotten 0: it had the record, which is damaged there
//	answered          the write is over
//	flush             the database is emptied, under the next version
//	crowded           the notes take more memory than they may
//	away 0, back 0    of the copy's server; it can also be slow, wiped, full, or tight: for nothing longer
//	budget=0, cap=0   of the journal, for values that a server has too, and for those that none has
//	interval          the durability: servers sync now and then
//
// The questions:
//
//	relaxed?          may copies confirm the write before they have synced it?
//	unsynced 1?       copy 1 has done so: does that count?
//	room 20 over 10?  is there room for a value of 20 bytes in the place of 10? room delete? for a delete?
func TestOwed(t *testing.T) {
	casefile.Run(t, "testdata/owed", func(t *testing.T, events string) string {
		k, answer := newKey(), ""
		for event := range strings.SplitSeq(events, "|") {
			answer = k.happens(t, strings.Fields(event))
			k.AssertCounts()
			k.commit()
		}
		if answer == "" {
			answer = k.state()
		}
		return answer
	})
}

// key is the key, with all that its notes hang on.
type key struct {
	*Hints
	hash  kv.Hash
	write *copies.Write // the one under way
	disk  map[string][]byte
}

var name = []byte("k")

func newKey() *key {
	b := &step.Base{Config: step.DefaultConfig(), Places: placement.NewPlaces(placement.New(2, 1, 1)), Effects: &step.Effects{}}
	b.Config.Geometry, b.Config.Router, b.Config.Epoch = placement.New(2, 1, 1), 1, 1
	j := &rows.Journal{Base: b, Room: 1 << 40}
	p := &peers.Peers{Base: b, Journal: j, Servers: make([]peers.Server, 2)}
	for i := range p.Servers {
		p.Servers[i].Init(i, &b.Config)
		p.Servers[i].Phase = peers.SessionReady
	}
	k := &key{hash: kv.HashKey(0, name), write: &copies.Write{}, disk: map[string][]byte{}}
	k.Hints = &Hints{
		Base: b, Journal: j, Peers: p, Flushes: make([]Flush, 1), Emptied: func(kv.DB) {},
		Busy:       func(h kv.Hash) bool { return k.write.Hash == h },
		Distrusted: func(s *peers.Server) { k.Forget(k.write, &copies.Responses{}, s) },
	}
	k.Begin(b.Config.Epoch)
	return k
}

// happens lets an event happen, or answers a question.
func (k *key) happens(t *testing.T, words []string) (answer string) {
	var set reqtable.Copies
	head := k.write.Head
	for _, w := range words[1:] {
		switch w[0] {
		case '0', '1':
			set |= 1 << (w[0] - '0')
		case 'v', 'd':
			head = record(w).Head
		}
	}
	switch words[0] {
	case "write":
		for k.Last < head.Version.Seq {
			k.NextVersion()
		}
		k.write = &copies.Write{Hash: k.hash, Key: name, Record: record(words[1])}
		k.SetHead(k.write, kv.Version{}, head.Version)
	case "note":
		k.AddHint(k.write, set, 0)
	case "rotten":
		k.AddHint(k.write, set, set)
	case "answered":
		k.write = &copies.Write{}
	case "flush":
		k.Flush(&copies.Write{}, 0)
	case "crowded":
		k.Config.TableBudget = 0
		k.CollapseLargest()
	case "budget=0":
		k.Config.JournalBudget = 0
	case "cap=0":
		k.Config.BufferCap = 0
	case "interval":
		k.Config.Durability = wire.DurabilityInterval
	case "relaxed?":
		return yes[k.Relaxes(k.write, 0)]
	case "unsynced":
		return yes[!k.OwedStill(k.write, set.First(), head)]
	case "room":
		return k.room(strings.Join(words[1:], " "))
	default:
		for i := range 2 {
			if set.Has(i) && !k.copyIs(i, words[0], head) {
				t.Fatalf("there is no event %q", words)
			}
		}
	}
	return ""
}

var yes = map[bool]string{true: "yes", false: "no"}

// record is that of a word such as v2.
func record(word string) (r copies.Record) {
	n, _ := strconv.ParseUint(word[1:], 10, 8)
	r.Head = kv.Head{Version: kv.Version{Seq: kv.First(1) + n, Router: 1}, Kind: kv.Live}
	if r.Value = []byte(word); word[0] == 'd' {
		r.Head.Kind, r.Value = kv.Tombstone, nil
	}
	return r
}

// copyIs lets something happen to a copy.
func (k *key) copyIs(copy int, what string, head kv.Head) bool {
	s := k.Peers.ServerOf(k.hash.Partition(), copy)
	switch what {
	case "confirm":
		if !k.write.Head.Newer(head) {
			k.write.Confirm(1<<copy, true)
		}
		k.Peers.Speaker, k.Peers.FrameIn = s, wire.Frame{Type: wire.ApplyReply, Head: head}
		k.ConfirmEntry(0, k.hash, name, copy, head)
	case "away":
		s.Phase = peers.SessionNone
	case "back":
		s.Phase = peers.SessionReady
		k.SearchAnew()
		k.ShrinkHeld(s)
	case "slow":
		s.Latency = slow.New(slow.Config{Misses: 1})
		s.Latency.Tick(0, true)
	case "tight":
		s.Room = wire.RoomLow
	case "full":
		s.Room = wire.Full
	case "wiped":
		k.MarkAllDirty(s)
	default:
		return false
	}
	return true
}

// room answers whether there is room for a record. All copies have the old one.
func (k *key) room(what string) string {
	next, old := kv.Head{Kind: kv.Tombstone}, kv.Head{}
	switch n, _ := fmt.Sscanf(what, "%d over %d", &next.Length, &old.Length); n {
	case 2:
		old.Kind = kv.Live
		fallthrough
	case 1:
		next.Kind = kv.Live
	}
	o, seen := &copies.Write{Hash: k.hash, Key: name}, &copies.Responses{}
	seen.Copies[0].Head, seen.Copies[1].Head = old, old
	switch f := k.Fits(o, seen, old, next); {
	case f != fault.OK:
		return "no: " + f.Prefix()
	case o.Reserved > 0:
		return "yes, in the journal"
	}
	return "yes"
}

// commit carries out what the journal is to write.
func (k *key) commit() {
	at := func(r step.Range) string { return string(k.Effects.JournalBytes[r.From:r.To]) }
	for _, op := range k.Effects.Journal {
		switch from, end := at(op.Key), at(op.End); {
		case end != "":
			maps.DeleteFunc(k.disk, func(row string, _ []byte) bool { return from <= row && row < end })
		case op.Delete:
			delete(k.disk, from)
		default:
			k.disk[from] = []byte(at(op.Value))
		}
	}
	k.Effects.Reset()
}

// state says who is owed what, and who has it. Of the journal, its disk says that.
func (k *key) state() string {
	var out []string
	var slot reqtable.Slot
	disk := rows.Stored(func(row []byte) ([]byte, bool) { v, ok := k.disk[string(row)]; return v, ok })
	note := disk.Note(0, name)
	if s := k.Table.Find(0, k.hash, name, &slot); s != nil {
		holders := list(s.Acked)
		if note.Whole() == s.Head {
			holders = append(holders, "the journal")
		}
		if holders == nil {
			holders = []string{"nobody"}
		}
		out = append(out, fmt.Sprintf("%c%d is owed to %s, held by %s",
			" vd"[s.Head.Kind], s.Head.Version.Seq-kv.First(1), strings.Join(list(note.Owed), " and "), strings.Join(holders, " and ")))
	}
	for _, i := range list(k.Peers.DirtyCopies(k.hash.Partition())) {
		out = append(out, i+" is marked")
	}
	if out == nil && !note.Head.Exists() {
		return "nothing is owed"
	}
	return strings.Join(out, "; ")
}

func list(set reqtable.Copies) (names []string) {
	for i := range 2 {
		if set.Has(i) {
			names = append(names, strconv.Itoa(i))
		}
	}
	return names
}
