package transfer

import (
	"context"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/ops/dump"
	"github.com/distributedstorage/ds/internal/ops/staging"
)

// collectionLoader writes the collections of one attempt to restore. One that fits into a command is
// pipelined with the strings. A larger one is staged over a connection of its own.
type collectionLoader struct {
	*restoration
	ctx    context.Context
	lanes  loader
	buffer *staging.Buffer // nil until it is needed, like conn
	conn   *conn
}

func (c *collectionLoader) close() {
	if c.buffer != nil {
		c.buffer.Close()
	}
	if c.conn != nil {
		c.conn.close()
	}
}

// put replaces the record's key, and reports whether the collection has any member.
func (c *collectionLoader) put(r *dump.Record) (exists bool, err error) {
	members, err := c.sortMembers(r)
	if err != nil {
		return false, err
	}
	var held []string // the last command, which is sent once it is known whether others follow
	var heldMembers int
	var load *staging.Load
	err = dump.SplitIntoCommands(r.Type, string(r.Key), members, c.batch, func(words []string, n int) (err error) {
		if held != nil && load == nil {
			load, err = c.beginLoad(r)
		}
		if held != nil && err == nil {
			err = load.Add(held, heldMembers)
		}
		held, heldMembers = append(held[:0], words...), n
		return err
	})
	if load == nil && err == nil {
		return held != nil, c.lanes.putCollection(r, held)
	} else if load == nil {
		return false, err
	}
	if err == nil {
		err = load.Add(held, heldMembers)
	}
	if err == nil {
		err = c.commit(load, r.Expiry)
	}
	if isErrorReply(err) { // as for lack of room, which the temporary key would make worse
		load.Abandon()
	}
	return true, err
}

// sortMembers returns the record's members in the order in which the store accepts them fastest.
func (c *collectionLoader) sortMembers(r *dump.Record) (dump.Members, error) {
	if r.Type == kv.TypeList {
		return r.Members, nil
	}
	if c.buffer == nil {
		c.buffer = staging.NewBuffer(r.Type)
	}
	c.buffer.Reset(r.Type)
	return c.buffer.Members, r.Members(c.buffer.Add)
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
	if _, err := c.conn.do("SELECT", strconv.Itoa(r.DB)); err != nil {
		return nil, err
	}
	return staging.NewLoad(c.conn.doAll, string(r.Key), r.Type), nil
}

func (c *collectionLoader) commit(load *staging.Load, expiry int64) error {
	if err := load.Seal(); err != nil {
		return err
	}
	if _, err := c.conn.doAll(slices.Insert(load.CommitCommands(expiry), 0, []string{"MULTI"})...); err != nil {
		return err
	}
	replies, err := c.conn.do("EXEC")
	if err == nil && len(replies) == 0 {
		return staging.ErrDisturbed
	}
	return err
}
