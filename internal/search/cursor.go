package search

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
	"github.com/distributedstorage/ds/internal/transport/respcodec/encode"
)

// Redis' default of COUNT, and its default and limit of MAXIDLE.
const (
	defaultCursorCount = 1000
	maxCursorIdle      = 5 * time.Minute
)

//lint:file-ignore ST1005 clients match these texts
var (
	errBadCursor     = errors.New("Bad cursor ID")
	errBadCount      = errors.New("Bad arguments for COUNT: Expected one non negative integer")
	errUnknownCursor = errors.New("Cursor does not exist")
	errOtherProtocol = errors.New("ERR the cursor was opened with another version of the protocol")
)

// openCursor moves the rows from the output to a new cursor, and writes its first page.
func (a *aggregation) openCursor(user string) ([]byte, error) {
	options := a.parsed.Cursor
	c := &cursor{
		cursorOwner: cursorOwner{user: user, index: a.name},
		text:        a.text,
		resp3:       a.call.Resp3,
		total:       a.run.Total,
		maxIdle:     min(cmp.Or(time.Duration(options.MaxIdleMillis)*time.Millisecond, maxCursorIdle), maxCursorIdle),
		rowsLeft:    a.rows,
		count:       cmp.Or(options.Count, defaultCursorCount),
	}
	if err := a.addCursor(c); err != nil {
		return nil, err
	}
	err := a.fillCursor(c, slices.Concat(a.output.full.pieces, [][]byte{a.output.rest}))
	if err != nil {
		a.closeCursor(c)
		return nil, err
	}
	a.clearOutput()
	return a.advanceCursor(c)
}

// readCursor answers FT.CURSOR READ.
func (r *request) readCursor(owner cursorOwner, idText string, options []string) ([]byte, error) {
	id, err := strconv.ParseInt(idText, 10, 64)
	if err != nil {
		return nil, errBadCursor
	}
	count, err := parseCursorCount(options)
	if err != nil {
		return nil, err
	}
	c := r.takeCursor(owner, id)
	if c == nil {
		return nil, fmt.Errorf("Cursor not found, id: %d", id)
	}
	if err := r.checkCursor(c); err != nil {
		r.closeCursor(c)
		return nil, err
	}
	c.count = cmp.Or(count, c.count)
	return r.advanceCursor(c)
}

func parseCursorCount(options []string) (int, error) {
	if len(options) == 0 {
		return 0, nil
	}
	if !strings.EqualFold(options[0], "COUNT") {
		return 0, fmt.Errorf("Unknown argument %.128q", options[0])
	}
	if len(options) != 2 {
		return 0, errBadCount
	}
	count, err := strconv.Atoi(options[1])
	if err != nil || count < 0 {
		return 0, errBadCount
	}
	return count, nil
}

// checkCursor returns an error if the cursor's index is gone, or the user has lost the access to it.
func (r *request) checkCursor(c *cursor) error {
	r.mu.Lock()
	x := r.mu.indexes[c.index]
	r.mu.Unlock()
	switch {
	case x == nil || x.text != c.text:
		return errors.New(c.index + indexerlink.NoSuchIndexSuffix)
	case c.resp3 != r.call.Resp3:
		return errOtherProtocol
	}
	return r.authorize(x.listPrefixes())
}

// deleteCursor answers FT.CURSOR DEL.
func (r *request) deleteCursor(owner cursorOwner, idText string) ([]byte, error) {
	id, err := strconv.ParseInt(idText, 10, 64)
	if err != nil {
		return nil, errBadCursor
	}
	c := r.takeCursor(owner, id)
	if c == nil {
		return nil, errUnknownCursor
	}
	r.closeCursor(c)
	return encode.Simple(nil, "OK"), nil
}

// advanceCursor writes the next page of a cursor that is taken, and returns the end of the reply. It closes the
// cursor after the last page or an error.
func (r *request) advanceCursor(c *cursor) ([]byte, error) {
	rows := min(c.count, c.rowsLeft)
	c.rowsLeft -= rows
	head, tail := engine.FrameRows(c.resp3, rows, c.total)
	r.limitMemory()
	_, err := r.output.Write(append(encode.Array(nil, 2), head...))
	for ; rows > 0 && err == nil; rows-- {
		err = r.copyRow(&c.unread)
	}
	if err != nil || c.rowsLeft == 0 {
		r.closeCursor(c)
		return encode.Int(tail, 0), err
	}
	r.parkCursor(c)
	r.parked = c
	return encode.Int(tail, c.id), nil
}

// abandonCursor closes the cursor whose page can't be sent. Otherwise a client that tries again would skip that page.
func (r *request) abandonCursor() {
	if r.parked == nil {
		return
	}
	if c := r.takeCursor(r.parked.cursorOwner, r.parked.id); c != nil {
		r.closeCursor(c)
	}
}

func (r *request) copyRow(from io.Reader) error {
	var length uint32
	if err := binary.Read(from, binary.LittleEndian, &length); err != nil {
		return err
	}
	if _, err := io.CopyN(&r.output, from, int64(length)); err != nil {
		return err
	}
	err := r.memory.resize(max(r.memory.bytes, r.output.full.heapBytes))
	if errors.Is(err, errCrowded) {
		return r.awaitTurn()
	}
	return err
}
