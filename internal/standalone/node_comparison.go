package standalone

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// This file compares the journal with the servers' files. In a copy of a running volume, they are from
// different moments.

// serverFiles has the open volumes of servers that are not running, by number.
type serverFiles []replica.Store

// findNewest returns a key's newest head, and the volume that has it.
func (f serverFiles) findNewest(db kv.DB, key []byte) (newest kv.Head, holder replica.Store) {
	for _, volume := range f {
		head, _ := volume.Head(db, key)
		if head.Newer(newest) {
			newest, holder = head, volume
		}
	}
	return newest, holder
}

// readValue returns nil if the record is absent or corrupt.
func (f serverFiles) readValue(db kv.DB, key []byte) []byte {
	head, holder := f.findNewest(db, key)
	if head.Kind != kv.Live {
		return nil
	}
	_, value, _, status := holder.Read(db, key, nil)
	if status != wire.StatusOK {
		return nil
	}
	return value
}

// lacksPages reports whether a collection's record names a page that no server has.
func (f serverFiles) lacksPages(head kv.Head, value []byte) bool {
	var record command.Record
	record.Begin(&head, value)
	id := tree.Of(record.Value)
	if id == 0 {
		return false
	}
	for queue := tree.Roots(record.Value); len(queue) > 0; queue = queue[1:] {
		page := f.readValue(kv.Pages, tree.Page{Tree: id, ID: queue[0]}.Key())
		if len(page) == 0 {
			return true
		}
		children, _ := tree.Children(page)
		for _, child := range children {
			queue = append(queue, child.ID)
		}
	}
	return false
}

// comparison holds the differences between a journal and the servers. Pass all rows to addRow.
type comparison struct {
	servers serverFiles

	behind   bool // a server lacks writes that it has acknowledged
	replaced bool // a server's volume is not the one that the journal knows
	dangling bool // the journal would replace a collection by one whose pages no server has
	fenced   bool
	meta     rows.Meta
	flushed  map[kv.DB]kv.Version
	history  hints.History      // only its adoption is set
	newer    map[string]kv.Head // hinted collections that are newer than the servers', by row key without the kind
}

func newComparison(servers serverFiles) *comparison {
	return &comparison{servers: servers, flushed: map[kv.DB]kv.Version{}, newer: map[string]kv.Head{}}
}

func (c *comparison) addRow(key, value []byte) error {
	switch key[0] {
	case rows.AppliedRows:
		c.compareApplied(int(binary.BigEndian.Uint16(key[1:])), value)
	case rows.EntryRows:
		row := rows.ReadRow(key, value)
		stored, _ := c.servers.findNewest(row.DB, row.Key)
		if row.Hint.Head.Type != kv.TypeString && row.Hint.Head.Newer(stored) {
			c.newer[string(key[1:])] = row.Hint.Head
		}
	case rows.ValueRows:
		head, found := c.newer[string(key[1:])]
		c.dangling = c.dangling || found && c.servers.lacksPages(head, value)
	case rows.FlushRows:
		row := rows.ReadRow(key, value)
		c.flushed[row.DB] = row.Hint.Flushed
	case rows.MetaKey[0]:
		c.meta, _ = rows.DecodeMeta(value)
	case rows.AdoptedKey[0]:
		c.history.RestoreAdopted(value)
	case rows.FencedKey[0]:
		c.fenced = true
	}
	return nil
}

func (c *comparison) compareApplied(server int, row []byte) {
	if server >= len(c.servers) { // it runs in another process
		return
	}
	id := c.servers[server].Identity().Store
	sequence, same := bytes.CutPrefix(row, id[:])
	c.replaced = c.replaced || !same
	c.behind = c.behind || !same || uint64(c.servers[server].LSN()) < binary.LittleEndian.Uint64(sequence)
}

// journalAge tells how a journal relates to the one that the servers last saw.
type journalAge int

const (
	journalCurrent journalAge = iota
	journalEarlier            // an earlier state of the router's last run
	journalUnknown            // another journal, or one that lacks a whole run
)

func (c *comparison) judgeAge(id journal.Identity) journalAge {
	adopted, age := c.history.Adopted, journalCurrent
	if c.fenced {
		age = journalEarlier
	}
	epoch := id.Epoch + adopted.Shift
	for _, server := range c.servers {
		seen := server.Identity()
		switch {
		case seen.Cluster.IsZero() || seen.Epoch < adopted.Epoch:
		case !slices.Contains([]kv.ID{id.Journal, adopted.Journal}, seen.Journal) || seen.Epoch > epoch:
			return journalUnknown
		case seen.JournalSequence > c.meta.Seq || c.lacksFlush(server):
			age = journalEarlier
		}
	}
	return age
}

// lacksFlush reports whether a server knows a flush that the journal does not.
func (c *comparison) lacksFlush(server replica.Store) bool {
	for db := range kv.DB(server.Identity().Geometry.Databases) {
		if c.flushed[db].Less(server.Flushed(db)) {
			return true
		}
	}
	return false
}

// errCompared ends a comparison early.
var errCompared = errors.New("the result is known")

// mismatch is a difference between the journal and the only replica that prevents a start.
type mismatch string

func (m mismatch) Error() string { return string(m) }

const (
	errServerBehind  mismatch = "the server's files are older than the router's, as in a copy of a running volume"
	errServerForeign mismatch = "the server's files and the router's belong to different stores"
)

// findMismatch returns a mismatch, or nil.
func (c *comparison) findMismatch(id journal.Identity) error {
	isForeign := func(server replica.Store) bool {
		cluster := server.Identity().Cluster
		return !cluster.IsZero() && cluster != id.Cluster
	}
	switch {
	case id.Geometry.Duplication > 0:
	case c.replaced && c.history.Adopted.Epoch == 0 && slices.ContainsFunc(c.servers, isForeign):
		return errServerForeign
	case c.dangling:
		return errServerBehind
	}
	return nil
}

// checkJournal refuses a journal whose replay would damage collections, or that would never accept the only
// replica. Any other difference is left to the router, which reports it.
func (s *Store) checkJournal(j *journal.Journal) error {
	c := newComparison(s.files)
	err := j.Load(rows.Ungroup(func(key, value []byte) error {
		if key[0] > rows.AppliedRows && !c.behind {
			return errCompared
		}
		return c.addRow(key, value)
	}))
	if err != nil && !errors.Is(err, errCompared) {
		return err
	}
	return c.findMismatch(j.Identity())
}

// useJournal calls open, unless that would drop a part of the router's journal. An error that damage has
// caused names the remedy.
func (s *Store) useJournal(ctx context.Context, open func() error) error {
	dir := filepath.Join(s.settings.Data, config.RouterDir)
	err := journal.CheckLogs(dir)
	if err == nil {
		err = open()
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	if isSecretDamaged(&s.settings) {
		return fmt.Errorf("%w; or start once with --salvage yes (DS_SALVAGE=true), which replaces it", err)
	}
	if cause, ok := errors.AsType[mismatch](err); ok {
		return s.explainDamage(ctx, cause)
	}
	_, damage := journal.Inspect(dir, func(_, _ []byte) error { return nil })
	if errors.Is(damage, journal.ErrDamaged) && !hostfs.IsFull(err) && exists(dir) {
		return s.explainDamage(ctx, damage)
	}
	return err
}
