package bloom

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// BF.SCANDUMP and BF.LOADCHUNK move a Bloom filter in chunks. The header has the cursor 1. Any other chunk is a
// range of one layer's bytes, and its cursor is the offset of its end plus 1.

const (
	headerCursor  = 1
	maxChunkBytes = 1 << 20
)

func chunkReply(cursor uint64, chunk []byte) command.Reply {
	return command.AggregateReply(command.Array, command.IntReply(int64(cursor)), command.Reply{Kind: command.Bulk, Bytes: chunk})
}

func bloomScanDump(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	cursor, isNumber := command.ParseInt(args[0])
	f := openFilter(r, e)
	switch {
	case f == nil:
		return wrongType
	case !r.Live:
		return r.LookedUp(filterNotFound)
	case !isNumber:
		return r.LookedUp(command.ErrorReply("Second argument must be numeric"))
	case cursor == 0:
		return r.LookedUp(chunkReply(headerCursor, f.AppendHeader(nil)))
	}
	from := uint64(cursor - 1)
	to := f.ChunkEnd(from, uint64(min(maxChunkBytes, e.MaxValue)))
	if to == 0 {
		return r.LookedUp(chunkReply(0, nil))
	}
	return r.LookedUp(chunkReply(to+1, command.ReadPieces(f.c, int(from), int(to), e)))
}

func bloomLoadChunk(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	cursor, isNumber := command.ParseInt(args[0])
	f, problem := openFilter(r, e), ""
	switch {
	case !isNumber:
		return command.ErrorReply("ERR Second argument must be numeric")
	case f == nil:
		return wrongType
	case r.Live:
		problem = f.loadBits(cursor, args[1])
	case cursor == headerCursor:
		problem = f.loadHeader(args[1])
	default:
		return filterNotFound
	}
	if problem != "" {
		return command.ErrorReply(problem)
	}
	saveFilter(r, f)
	return command.Reply{Kind: command.OK}
}

const errBadChunk = "ERR received bad data"

func (f *filter) loadHeader(header []byte) (problem string) {
	parsed, err := bloom.ParseHeader(header)
	if err != nil {
		return errBadChunk + ": " + err.Error()
	}
	f.create(parsed)
	return ""
}

func (f *filter) loadBits(cursor int64, chunk []byte) (problem string) {
	size := uint64(len(chunk))
	if cursor <= int64(size) {
		return errBadChunk
	}
	from := uint64(cursor-1) - size
	switch {
	case from >= f.Bytes():
		return "ERR invalid offset - no link found"
	case f.ChunkEnd(from, size) != from+size:
		return "ERR invalid chunk - Too big for current filter"
	}
	command.WritePieces(f.c, filterPieceBytes, chunk, int(from), f.e)
	return ""
}
