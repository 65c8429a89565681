package bloom

import (
	"bytes"
	"errors"
	"iter"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/bloom"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// This file converts between a Bloom filter and the chunks of an rdb.Record, for DUMP, RESTORE, DS SNAPSHOT and
// the archive. The cost depends on the stored pieces, and not on the filter's size.

func init() {
	command.RegisterType(kv.TypeBloom, command.DataType{
		ListMembers: listFilter,
		Build:       buildFilter,
		Snapshot:    snapshotFilter,
		Salvage:     salvageFilter,
		Sparse:      &command.SparseType{Measure: measureFilter, Compress: rdb.EncodeLongFilter},
	})
}

func measureFilter(r *command.Record, e *command.Env) int64 { return int64(openFilter(r, e).Bytes()) }

func listFilter(r *command.Record, value *rdb.Record, e *command.Env) iter.Seq[rdb.Member] {
	value.Len = -1
	return openFilter(r, e).listChunks()
}

// errStopped ends a visit whose iterator has been stopped.
var errStopped = errors.New("the iteration has stopped")

// listChunks returns the header and the bits. It returns nothing if the page of the header is missing.
func (f *filter) listChunks() iter.Seq[rdb.Member] {
	return func(yield func(rdb.Member) bool) {
		if !f.hasLayers() || !yield(*rdb.HeaderChunk(&f.Filter)) {
			return
		}
		_ = visitChunks(&f.Filter, f.c, 0, f.c.Len(0), func(m *rdb.Member) error {
			if !yield(*m) {
				return errStopped
			}
			return nil
		})
	}
}

// visitChunks visits the bits of the pieces with the ranks [from, to). Only visit can fail.
func visitChunks(f *bloom.Filter, c *tree.Collection, from, to int, visit func(*rdb.Member) error) error {
	chunks := rdb.NewChunker(f, rdb.SparseChunks, visit)
	for it := range c.Items(0, from, to) {
		if err := chunks.Add(uint64(command.PieceOffset(it)), it.Value); err != nil {
			return err
		}
	}
	return chunks.Flush()
}

// piecesPerRow is the number of pieces in a row of a snapshot.
const piecesPerRow = 256

// snapshotFilter returns rows with the cursors and the bytes of some chunks. The first row has those of the header.
func snapshotFilter(r *command.Record, e *command.Env) (all command.Range, name string) {
	f := openFilter(r, e)
	layout := f.Filter
	rows := func(c *tree.Collection, from, to int) iter.Seq[[][]byte] {
		return func(yield func([][]byte) bool) {
			for rank := from; rank < to && yield(readSnapshotRow(&layout, c, rank)); {
				rank++
			}
		}
	}
	return command.Range{Kind: command.Array, To: 1 + (f.c.Len(0)+piecesPerRow-1)/piecesPerRow, Rows: rows}, r.Type.String()
}

func readSnapshotRow(f *bloom.Filter, c *tree.Collection, rank int) (row [][]byte) {
	add := func(m *rdb.Member) error {
		row = append(row, bytes.Clone(m.Name), bytes.Clone(m.Value))
		return nil
	}
	if rank == 0 {
		_ = add(rdb.HeaderChunk(f))
	} else {
		_ = visitChunks(f, c, (rank-1)*piecesPerRow, min(rank*piecesPerRow, c.Len(0)), add)
	}
	return row
}

func buildFilter(r *command.Record, chunks rdb.Members, e *command.Env) (commit func(), err error) {
	f := readFilter(e.Trees.Open(nil), e)
	begin := func(layout *bloom.Filter) error {
		e.ReserveForPieces(int(layout.Bytes()))
		f.create(*layout)
		return nil
	}
	err = rdb.VisitFilter(chunks, begin, func(offset uint64, bits []byte) error {
		command.WritePieces(f.c, filterPieceBytes, bits, int(offset), e)
		return nil
	})
	return func() {
		r.Expiry = 0
		saveFilter(r, f)
	}, err
}
