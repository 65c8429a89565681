package json

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// A JSON document is a collection whose items, which have no keys, are the pieces of its canonical text.
//
// A write of the whole document makes it flat: one piece in the key's record, like a string. A partial write of
// a document above tree.Config.FlatBytes makes it paged, and later ones replace only the pieces that they touch.
// Every command joins all pieces, because a path is found by scanning the text.

// jsonHost connects package jsondoc to the budgets of a run.
type jsonHost struct{ e *command.Env }

// scannedBytesPerUnit converts the work of package jsondoc to the unit of tree.Reader.Charge.
const scannedBytesPerUnit = 48

// Charge implements jsondoc.Host.
func (h jsonHost) Charge(bytes int) { h.e.Trees.Charge(bytes / scannedBytesPerUnit) }

// Reserve implements jsondoc.Host. All memory of a command counts as that of its reply.
func (h jsonHost) Reserve(bytes int) bool {
	if bytes > command.MaxReplyBytes {
		return false
	}
	h.e.ReserveReply(bytes)
	return true
}

// newJSONMeter returns the meter for one command.
func newJSONMeter(e *command.Env) *jsondoc.Meter { return &jsondoc.Meter{Host: jsonHost{e}} }

// putJSON stores a canonical text as a flat document, and keeps the expiry.
func putJSON(r *command.Record, text []byte, e *command.Env) {
	r.PutFlat(kv.TypeJSON, newJSONMeter(e).Append(tree.NewFlat(len(text)), text), e)
}

// document is the JSON value of a record during a command. It has no text before load.
type document struct {
	jsondoc.Doc
	r     *command.Record
	e     *command.Env
	pages *tree.Collection // nil if the document is flat
	ends  []int            // the offset behind each piece
}

func newDocument(r *command.Record, m *jsondoc.Meter, e *command.Env) *document {
	return &document{Doc: jsondoc.Open(nil, m), r: r, e: e}
}

// holdsOtherThanJSON reports whether the key exists and is no document.
func holdsOtherThanJSON(r *command.Record) bool { return r.Live && r.Type != kv.TypeJSON }

// lacksPages is the reply of a run whose results are void.
var lacksPages = command.ErrorReply("ERR the document is not in memory")

// load reads the text of a live JSON record. It returns false if the run lacks pages.
func (d *document) load() bool {
	if d.r.Tree() == 0 {
		if d.e.Trees.Lacks() { // an earlier COPY may have left the record incomplete
			return false
		}
		d.Doc = jsondoc.Open(tree.FlatValue(d.r.ReplyValue().Bytes), d.Meter)
		return true
	}
	d.pages = d.e.Trees.Open(d.r.Value)
	count := d.pages.Len(0)
	// The estimate may be too low after edits, and the slack avoids copying the text for that.
	size := int(d.pages.EstimateBytes(0, count))
	size += size / 32
	d.Reserve(size)
	text := make([]byte, 0, size)
	d.ends = make([]int, 0, count)
	for piece := range d.pages.Items(0, 0, count) {
		text = append(text, piece.Value...)
		d.ends = append(d.ends, len(text))
	}
	if d.e.Trees.Lacks() {
		return false
	}
	d.Reserve(max(0, cap(text)-size))
	d.Doc = jsondoc.Open(text, d.Meter)
	return true
}

// jsonError returns the reply for an error of package jsondoc.
func jsonError(err error) command.Reply {
	switch {
	case errors.Is(err, jsondoc.ErrMemory):
		return command.ErrorReply(command.ErrReplyTooLarge)
	case errors.Is(err, jsondoc.ErrTooLong):
		return command.ErrorReply(command.ErrTooLong)
	}
	return command.ErrorReply("ERR " + err.Error())
}

// check returns the pending edits, or the limit that they or the command exceed.
func (d *document) check() ([]jsondoc.Edit, error) {
	if d.Err() != nil {
		return nil, d.Err()
	}
	edits := d.Edits()
	growth := jsondoc.Growth(edits)
	if growth > 0 && int64(len(d.Text)+growth) > d.e.MaxValue {
		return nil, jsondoc.ErrTooLong
	}
	return edits, nil
}

// finish writes the pending edits, if there are any, and returns reply. If that is an error, or if a limit is
// exceeded, it changes nothing.
func (d *document) finish(event string, reply command.Reply) command.Reply {
	edits, err := d.check()
	if err != nil {
		return jsonError(err)
	}
	if reply.Kind != command.Error && len(edits) > 0 {
		d.write(edits)
		d.r.AddEvent(event)
	}
	return reply
}

// pieceBytes returns the length of new pieces. Two of them fill a page.
func (d *document) pieceBytes() int {
	return max(1, d.e.Trees.Cache.PageBytes/2-d.e.Trees.Cache.PageBytes/64)
}

// staysFlat reports whether the result of some edits is better written as one record.
func (d *document) staysFlat(edits []jsondoc.Edit, size int) bool {
	c := &d.e.Trees.Cache.Config
	if c.FlatBytes == 0 || size <= max(c.FlatBytes, c.SmallBytes, c.PageBytes) { // below which a collection may be small
		return true
	}
	rewritten, previous := 0, -d.pieceBytes()
	for _, e := range edits {
		rewritten += len(e.Text) + min(d.pieceBytes(), e.From-previous)
		previous = e.To
	}
	return rewritten > size/2
}

// write stores the result of the edits that check has returned.
func (d *document) write(edits []jsondoc.Edit) {
	size := len(d.Text) + jsondoc.Growth(edits)
	if d.staysFlat(edits, size) {
		d.Reserve(size)
		d.r.PutFlat(kv.TypeJSON, d.Apply(tree.NewFlat(size), 0, len(d.Text), edits), d.e)
		return
	}
	wasFlat := d.pages == nil
	if wasFlat {
		d.pages = d.e.Trees.Open(nil)
	}
	if size < len(d.Text) {
		d.pages.MarkDraining()
	}
	if wasFlat {
		d.Reserve(size)
		d.insertPieces(0, d.Apply(nil, 0, len(d.Text), edits))
	} else {
		d.editPieces(edits)
	}
	d.r.PutCollection(kv.TypeJSON, d.pages)
}

// editPieces replaces the pieces that the edits touch. It begins with the last, so that the ranks of the others
// stay valid.
func (d *document) editPieces(edits []jsondoc.Edit) {
	pieceAt := func(offset int) int {
		rank, _ := slices.BinarySearch(d.ends, offset)
		return rank
	}
	startOf := func(rank int) int {
		if rank == 0 {
			return 0
		}
		return d.ends[rank-1]
	}
	for len(edits) > 0 {
		i := len(edits) - 1
		first, last := pieceAt(edits[i].From), pieceAt(edits[i].To)
		size := d.ends[last] - startOf(first) + jsondoc.Growth(edits[i:])
		for {
			previousFirst := first
			if i > 0 && pieceAt(edits[i-1].To) >= first {
				i--
				first = min(first, pieceAt(edits[i].From))
				size += jsondoc.Growth(edits[i : i+1])
			} else if first > 0 && size < d.pieceBytes()/4 { // a remnant joins the piece before it
				first--
			} else {
				break
			}
			size += startOf(previousFirst) - startOf(first)
			d.e.Trees.Charge(2)
		}
		d.Reserve(size)
		d.replacePieces(first, last+1, d.Apply(nil, startOf(first), d.ends[last], edits[i:]))
		d.Release(size)
		edits = edits[:i]
	}
}

// replacePieces replaces the ranks [from, to) with a text.
func (d *document) replacePieces(from, to int, text []byte) {
	fitsOnePiece := len(text) > 0 && len(text) <= d.pieceBytes()*3/2
	if to == from+1 && fitsOnePiece {
		d.pages.Replace(0, from, tree.Item{Value: text})
		return
	}
	d.pages.Remove(0, from, to-from)
	d.insertPieces(from, text)
}

// insertPieces cuts a text into pieces of equal length, and inserts them at a rank.
func (d *document) insertPieces(rank int, text []byte) {
	for left := (len(text) + d.pieceBytes() - 1) / d.pieceBytes(); left > 0; left-- {
		size := len(text) / left
		d.pages.Insert(0, rank, tree.Item{Value: text[:size]})
		rank, text = rank+1, text[size:]
	}
}
