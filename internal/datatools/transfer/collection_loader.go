package transfer

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// collectionLoader writes the collections of one attempt to restore. One that fits into a command is
// pipelined with the strings. A larger one is staged over a connection of its own.
type collectionLoader struct {
	*restoration
	ctx    context.Context
	lanes  loader
	buffer *staging.Buffer
	conn   *respclient.Conn // nil until it is needed
}

func (c *collectionLoader) close() {
	c.buffer.Close()
	if c.conn != nil {
		c.conn.Close()
	}
}

// maxHeldCommands limits the transaction for a hash, which needs a command for each expiry of its fields.
// A hash with more is staged, which takes several round trips.
const maxHeldCommands = 2000

// minProgressMembers is the size from which a collection takes long enough to show a progress of its own.
const minProgressMembers = 20_000

// put writes a collection, or a string that needs parts.
func (c *collectionLoader) put(e entry, r *dump.Record) (err error) {
	sorted, total, report := *r, r.Len, c.Loading
	if r.Type == kv.TypeString {
		total, report = r.Size, c.LoadingString
	} else {
		sorted.Members, err = c.buffer.Sort(r)
	}
	if err != nil {
		return err
	}
	var held [][]string // the first batch, which is sent once it is known whether others follow
	var heldMembers int
	var load *staging.Load
	add := func(words []string, n int) (err error) {
		if load == nil && c.mayHold(r.Type, held, words) {
			held, heldMembers = append(held, slices.Clone(words)), heldMembers+n
			return nil
		}
		if load == nil {
			load, err = c.beginLoad(r)
		}
		for ; len(held) > 0 && err == nil; held, heldMembers = held[1:], 0 {
			err = load.Add(held[0], heldMembers)
			held[0] = nil // it may have a long member
		}
		if err != nil {
			return err
		}
		return load.Add(words, n)
	}
	var added int64
	evicted := false // the remaining members are then skipped
	err = dump.SplitValue(&sorted, c.batch, func(words []string, n int) error {
		if evicted {
			return nil
		}
		err := add(words, n)
		if evicted = c.isEviction(err); evicted {
			return nil
		}
		added += int64(n)
		showsProgress := report != nil && dump.ShapeOf(r.Type) != dump.Chunked // its header counts for all
		if showsProgress && added >= minProgressMembers {
			report(added, total)
		}
		return err
	})
	if load == nil && err == nil {
		return c.putSmall(e, r, held)
	} else if load == nil {
		return err
	}
	if err == nil && !evicted {
		err = c.commit(e, r, load)
	}
	if err == nil && evicted || c.isEviction(err) {
		c.omit(fmt.Sprintf("the key %.60q in database %d was evicted while it was loaded", r.Key, r.DB))
		c.ledger.settle(e, outcomeWritten)
		p := new(respclient.Pipeline).Add("UNWATCH").Add("DEL", load.Name)
		if c.deletesExpired() {
			p.Add("DEL", e.key)
		}
		_, err = c.conn.CallAll(p)
	}
	if isErrorReply(err) { // as for lack of room, which the temporary key would make worse
		load.Abandon()
	}
	return err
}

// mayHold reports whether a command belongs to the first batch of its collection.
func (c *collectionLoader) mayHold(t kv.Type, held [][]string, words []string) bool {
	switch {
	case c.hasLongWord(words):
		return false // the word is borrowed
	case held == nil:
		return true
	case dump.ShapeOf(t) == dump.Chunked: // even a small value has several chunks, each with a command
		return int64(measureCommands(held)+measureCommands([][]string{words})) <= c.batch.Bytes
	}
	return words[0] != held[0][0] && len(held) < maxHeldCommands
}

// putSmall writes a collection in one transaction.
func (c *collectionLoader) putSmall(e entry, r *dump.Record, adds [][]string) error {
	if err := c.awaitWindow(c.lanes, measureCommands(adds)); err != nil {
		return err
	}
	switch {
	case adds == nil:
		return c.dropExpired(c.lanes, e, r)
	case c.createsOnly():
		settle := func(exec respcodec.Reply) error { return c.settleCreation(e, exec) }
		return c.lanes.laneFor(r).SendTransaction(staging.CreateAtOnce(r, adds), settle)
	default:
		c.ledger.settle(e, outcomeWritten)
		return c.lanes.putCollection(r, adds)
	}
}

// settleCreation records the outcome of a transaction that ends with the CreateCommands of a load.
func (c *collectionLoader) settleCreation(e entry, exec respcodec.Reply) error {
	err := exec.Err()
	switch {
	case hasErrorPrefix(err, "ERR no such key"):
		c.ledger.settle(e, outcomeExpired)
	case err != nil:
		return err
	case len(exec.Items) < 2: // the watched key has changed
		return staging.ErrDisturbed
	case exec.Items[len(exec.Items)-2].N == 1:
		c.ledger.settle(e, outcomeWritten)
	default:
		c.ledger.settle(e, outcomeKept)
	}
	return nil
}

// isEviction reports whether a load has lost its temporary key in a cache that can't hold the whole file.
// Another attempt would be no more likely to succeed.
func (c *collectionLoader) isEviction(err error) bool {
	return c.exceedsMemory() && errors.Is(err, staging.ErrDisturbed)
}

func (c *collectionLoader) beginLoad(r *dump.Record) (_ *staging.Load, err error) {
	if err := c.lanes.drain(); err != nil { // the file may have the same key earlier
		return nil, err
	}
	if c.conn == nil {
		if c.conn, err = dial(c.ctx, c.to); err != nil {
			return nil, err
		}
	}
	if _, err := c.conn.Call("SELECT", strconv.Itoa(r.DB)); err != nil {
		return nil, err
	}
	exec := func(commands ...[]string) ([]respcodec.Reply, error) {
		if slices.ContainsFunc(commands, c.hasLongWord) { // a store in the same container is about to need the memory
			debug.FreeOSMemory()
			c.archiver.before(measureCommands(commands))
		}
		return c.conn.CallAll(new(respclient.Pipeline).AddAll(commands))
	}
	return staging.NewLoad(exec, string(r.Key), r.Type), nil
}

// commit gives a staged collection its name.
func (c *collectionLoader) commit(e entry, r *dump.Record, load *staging.Load) error {
	if c.hasExpired(r) { // during the load
		load.Abandon()
		return c.dropExpired(c.lanes, e, r)
	}
	if err := load.Seal(); err != nil {
		return err
	}
	commands := load.CommitCommands(r.Expiry)
	if c.createsOnly() {
		commands = load.CreateCommands(r.Expiry)
	}
	replies, err := c.conn.CallAll(new(respclient.Pipeline).Add("MULTI").AddAll(commands).Add("EXEC"))
	hasRun := err == nil || hasErrorPrefix(err, "ERR no such key")
	switch {
	case hasRun && c.createsOnly():
		return c.settleCreation(e, replies[len(replies)-1])
	case err != nil:
		return err
	case replies[len(replies)-1].IsNull():
		return staging.ErrDisturbed
	}
	c.ledger.settle(e, outcomeWritten)
	return nil
}
