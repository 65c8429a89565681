package json

import (
	"fmt"
	"iter"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

func init() {
	command.RegisterType(kv.TypeJSON, command.DataType{
		ListMembers: listDocument,
		Build:       buildDocument,
		Snapshot:    snapshotDocument,
		Salvage:     salvageDocument,
	})
}

// listDocument returns the whole text as the only member, or nothing if the run lacks pages.
func listDocument(r *command.Record, value *rdb.Record, e *command.Env) iter.Seq[rdb.Member] {
	value.Len = 1
	return func(yield func(rdb.Member) bool) {
		d := newDocument(r, newJSONMeter(e), e)
		if d.load() {
			yield(rdb.Member{Name: d.Text})
		}
	}
}

func buildDocument(r *command.Record, document rdb.Members, e *command.Env) (commit func(), err error) {
	var text []byte
	err = document(func(m *rdb.Member) (err error) {
		text, _, err = jsondoc.Canonical(m.Name, newJSONMeter(e))
		return err
	})
	if err == nil && int64(len(text)) > e.MaxValue {
		err = rdb.ErrTooLarge
	}
	return func() {
		r.Expiry = 0
		putJSON(r, text, e)
	}, err
}

// snapshotDocument returns the pieces. The reader joins them, so that the router needs no memory for the whole text.
func snapshotDocument(r *command.Record, e *command.Env) (all command.Range, name string) {
	addPiece := func(reply *command.Reply, it tree.Item) {
		reply.Add(command.Reply{Kind: command.Bulk, Bytes: it.Value})
	}
	return command.Range{Kind: command.Array, Add: addPiece, To: e.Trees.Open(r.Value).Len(0)}, r.Type.String()
}

// salvageDocument turns the key into a list of the intact stretches of its text. A document that lacks a
// part is not valid, and any repair would give applications data that no client wrote.
func salvageDocument(r *command.Record, e *command.Env) (saved int, note string) {
	damaged, parts := e.Trees.OpenDamaged(r.Value), e.Trees.Open(nil)
	var part []byte
	for rank := range damaged.Len(0) + 1 { // the rank past the end completes the last part
		piece, intact := damaged.At(0, rank)
		if intact {
			part = append(part, piece.Value...)
			saved++
		} else if len(part) > 0 {
			parts.Insert(0, parts.Len(0), tree.Item{Value: part})
			part = nil
		}
	}
	if saved == 0 {
		r.Delete()
		return 0, "nothing was left, so the key is deleted"
	}
	r.PutCollection(kv.TypeList, parts)
	return saved, fmt.Sprintf("the key is now a list of the intact parts of the document's text (%d): read them with LRANGE", parts.Len(0))
}
