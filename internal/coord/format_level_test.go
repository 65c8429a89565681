package coord

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The last protocols of the earlier levels.
const (
	stringsProtocol     = wire.CollectionsProtocol - 1
	collectionsProtocol = wire.LevelProtocol - 1
)

// storeRows applies the latest step's journal operations to r.rows.
func (r *rig) storeRows() {
	for _, op := range r.e.Journal {
		key := string(r.e.JournalBytes[op.Key.From:op.Key.To])
		if r.rows[key] = bytes.Clone(r.e.JournalBytes[op.Value.From:op.Value.To]); op.Delete {
			delete(r.rows, key)
		}
	}
}

// restart replaces the core by one of the next epoch that has restored r.rows, and has no sessions.
func (r *rig) restart(t *testing.T) {
	cfg := r.core.base.Config
	cfg.Epoch++
	r.core = New(cfg)
	for _, key := range slices.Sorted(maps.Keys(r.rows)) {
		require.NoError(t, r.core.Restore([]byte(key), r.rows[key]))
	}
	r.e.Reset()
	r.core.Start(r.now, &r.e)
	r.storeRows()
	r.step(step.Input{Kind: step.InJournalSynced, Seq: r.e.JournalSeq})
}

// newStore returns a rig with a journal, whose servers support protocols up to the given ones.
func newStore(t *testing.T, newest ...uint16) *rig {
	r := newRig(t, wire.DurabilityAlways)
	r.rows = map[string][]byte{}
	r.restart(t)
	for s, protocol := range newest {
		r.connectWith(s, wire.OldestProtocol, protocol)
	}
	return r
}

// writePage starts the write of a page that server 0 holds, and returns its refusal, or "".
func (r *rig) writePage() string {
	for _, in := range batchOf(command.Set, 100) {
		if in.DB = kv.Pages; r.core.Places().Copy(kv.HashKey(in.DB, in.Key).Partition(), 0) >= 0 {
			r.step(in)
			break
		}
	}
	if len(r.e.Replies) > 0 && r.e.Replies[0].Fault == fault.Outdated {
		return r.e.Replies[0].Text
	}
	return ""
}

func (r *rig) hasSession(s int) bool { return r.core.peers.Servers[s].Phase == peers.SessionReady }

func TestFirstCollectionNamesOutdatedProcesses(t *testing.T) {
	r := newStore(t, wire.ProtocolVersion, stringsProtocol, wire.OldestProtocol)
	r.step(step.Input{Kind: step.InLinkDown, Link: 3})
	r.e.Routers.Lacking[kv.LevelCollections] = 1 << 2
	if text := r.writePage(); !strings.Contains(text, "on server 1, server 2 (not connected), router 2;") {
		t.Errorf("the refusal is %q", text)
	}
	if len(r.e.Journal) > 0 || len(r.sent(t, wire.Apply)) > 0 {
		t.Error("the refused write had an effect")
	}
}

func TestServerThatIsDownCountsWithItsLastRelease(t *testing.T) {
	for name, c := range map[string]struct {
		servers    []uint16
		downgraded bool // a router of an earlier release ran in between
		enabled    bool
	}{
		"upgraded":        {[]uint16{collectionsProtocol, collectionsProtocol, collectionsProtocol}, false, true},
		"never connected": {[]uint16{collectionsProtocol, collectionsProtocol}, false, true},
		"outdated":        {[]uint16{wire.ProtocolVersion, wire.ProtocolVersion, stringsProtocol}, false, false},
		"unknown":         {[]uint16{collectionsProtocol, collectionsProtocol, collectionsProtocol}, true, false},
	} {
		r := newStore(t, c.servers...)
		if c.downgraded {
			r.core.base.Config.Epoch++
			r.rows[string(r.core.journal.LongKey('l', r.core.base.Config.Epoch))] = nil
		}
		r.restart(t)
		r.connect(0)
		r.connect(1)
		if text := r.writePage(); (text == "") != c.enabled || (r.core.Level() == kv.LevelCollections) != c.enabled {
			t.Errorf("%s: the refusal is %q, and the level is %d", name, text, r.core.Level())
		}
	}
}

func TestOutdatedServerIsRefusedAfterFirstCollection(t *testing.T) {
	r := newStore(t, wire.ProtocolVersion, wire.ProtocolVersion, wire.ProtocolVersion)
	r.writePage()
	r.restart(t)
	r.connect(0)
	if r.connectWith(1, wire.OldestProtocol, stringsProtocol); r.hasSession(1) || !r.hasSession(0) {
		t.Error("the wrong servers have sessions")
	}
}

// A journal may lack the level after a crash or an adoption. Repairs must not reach outdated servers then.
func TestServerWithCollectionsRaisesTheLevel(t *testing.T) {
	r := newStore(t, stringsProtocol)
	r.connectWith(1, wire.CollectionsProtocol, wire.ProtocolVersion)
	if r.core.Level() != kv.LevelCollections || r.hasSession(0) || !r.hasSession(1) {
		t.Error("the outdated server keeps its session")
	}
}

// A store whose third server has yet to connect only offers the newest level.
func TestNewStoreWithdrawsItsOffer(t *testing.T) {
	for name, meet := range map[string]func(*rig){
		"a router of an earlier release ran in between": func(r *rig) {
			r.core.base.Config.Epoch++
			r.rows[string(r.core.journal.LongKey('l', r.core.base.Config.Epoch))] = nil
			r.restart(t)
		},
		"the third server has records": func(r *rig) {
			hello := wire.Append(nil, &wire.Frame{Type: wire.Hello, Seq: 1, Session: &wire.Session{
				Protocol: wire.OldestProtocol, Later: wire.ProtocolVersion - wire.OldestProtocol,
				Lanes: 1, Number: 2, Store: kv.ID{9, 2}, Highest: r.core.hints.Versions.NextVersion(),
			}})
			r.step(step.Input{Kind: step.InHello, Link: 3, Bytes: hello})
		},
	} {
		r := newStore(t, wire.ProtocolVersion, wire.ProtocolVersion)
		require.Equal(t, r.core.Level(), kv.NewestLevel)
		meet(r)
		if level := r.core.Level(); level != kv.LevelStrings {
			t.Errorf("%s: the level is %d", name, level)
		}
	}
}

// runCommand runs a command alone or as a transaction. Its second word serves as the key.
func (r *rig) runCommand(t *testing.T, inTransaction bool, words ...string) {
	var argv [][]byte
	for _, word := range words {
		argv = append(argv, []byte(word))
	}
	index := slices.IndexFunc(command.Table, func(c *command.Command) bool { return c.Name == words[0] })
	in := step.Input{Kind: step.InRequest, Cmd: command.Table[index], Conn: 1, Key: argv[1]}
	require.Equal(t, in.Cmd.Parse(in.Cmd, argv, &in.Args), "")
	if inTransaction {
		in.Statements = []step.Statement{{Cmd: in.Cmd, Keys: argv[1:2], DBs: []kv.DB{0}, Args: []command.Args{in.Args}}}
		in.Op, in.Cmd, in.Key, in.Args = step.OpExec, nil, nil, command.Args{}
	}
	r.step(in)
	for len(r.e.Replies) == 0 {
		r.step(append(r.responses(), step.Input{Kind: step.InJournalSynced, Seq: r.core.journal.Seq})...)
	}
	require.Equal(t, r.e.Replies[0].Code == command.Error, false)
}

// The types of these values are those of level 2, but release 0.5.0 could not back them up.
func TestValueOfTheOfferedLevelRaisesIt(t *testing.T) {
	for _, c := range []struct {
		words []string
		level kv.FormatLevel
	}{
		{[]string{"xadd", "k", "*", "f", "v"}, kv.LevelDocuments},
		{[]string{"xadd", "k", "idmp", "p", "m", "*", "f", "v"}, kv.LevelSites},
		{[]string{"ds|xload", "xload", "k", "4", "entry", "1-1", "f", "v"}, kv.LevelDocuments},
		{[]string{"ds|xload", "xload", "k", "3", "idmp-retention", "5", "5"}, kv.LevelSites},
		{[]string{"setbit", "k", "8000000", "1"}, kv.LevelDocuments},
		{[]string{"setbit", "k", "800000000", "1"}, kv.LevelSites},
	} {
		for _, inTransaction := range []bool{false, true} {
			r := newStore(t, wire.ProtocolVersion, wire.ProtocolVersion)
			r.core.base.Config.LongStrings = true
			r.runCommand(t, inTransaction, c.words...)
			r.connectWith(2, wire.OldestProtocol, kv.LevelDocuments.Traits().Protocol)
			if level := r.core.peers.Format.Level; level != c.level || r.hasSession(2) != (level == kv.LevelDocuments) {
				t.Errorf("after %q (in a transaction: %v), the level is %d", c.words, inTransaction, level)
			}
		}
	}
}
