package resp

import (
	"bytes"
	"iter"
	"math"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// commandQueue holds the commands of an open transaction as the client has sent them. Bytes take a tenth of the
// memory of a short command's statement, and the session's owner can move them to a disk until EXEC.
type commandQueue struct {
	chunks [][]byte // each has whole commands
	bytes  int      // in chunks
	taken  int      // earlier chunks, which the session's owner has

	commands, words int
	lastPacks       bool // the last command packs its arguments
}

// maxPackedChunk is the length up to which commands share a chunk. A long value must have its own, which the core
// may keep.
const maxPackedChunk = 4 << 10

// firstChunkBytes holds a usual transaction.
const firstChunkBytes = 256

// chunkOverhead is the memory of a short chunk beyond its length, in bytes.
const chunkOverhead = 48

// add queues the current command. Beyond the first chunk, commands that pack their arguments share none with others, so
// that EXEC can free each of their chunks as it builds the statements.
func (q *commandQueue) add(c *call) {
	isFirstChunk := q.taken == 0 && len(q.chunks) <= 1
	mayShare := isFirstChunk || q.lastPacks == c.cmd.packsArguments()
	q.lastPacks = c.cmd.packsArguments()
	q.bytes += len(c.input)
	q.commands++
	q.words += len(c.argv)
	if q.chunks == nil && len(c.input) < firstChunkBytes {
		q.chunks = [][]byte{make([]byte, 0, firstChunkBytes)}
	}
	switch last := len(q.chunks) - 1; {
	case c.ownsInput:
		q.chunks = append(q.chunks, c.input)
	case last >= 0 && mayShare && len(q.chunks[last])+len(c.input) <= maxPackedChunk:
		q.chunks[last] = append(q.chunks[last], c.input...)
	default:
		q.chunks = append(q.chunks, bytes.Clone(c.input))
		q.bytes += chunkOverhead
	}
}

// noLimits is for commands that have passed the limits of their arrival.
var noLimits = Limits{
	MaxValue: math.MaxInt, MaxCommand: math.MaxInt, MaxArguments: math.MaxInt, MaxInline: math.MaxInt, MaxBulk: math.MaxInt,
}

// parse returns the commands, whose words point into the chunks, and forgets those. No chunk may be taken.
func (q *commandQueue) parse(renamed spec.Renamed) iter.Seq2[*commandSpec, [][]byte] {
	return func(yield func(*commandSpec, [][]byte) bool) {
		p, words := parser{limits: &noLimits}, make([][]byte, 0, q.words)
		names := spec.Names{Renamed: renamed} // a module may have been hidden since
		for i, chunk := range q.chunks {
			q.chunks[i] = nil
			for ; len(chunk) > 0; p.reset() {
				p.next(chunk, true)
				argv := p.arguments(chunk, words)
				chunk, words = chunk[p.pos:], argv[len(argv):]
				if !yield(bindingOf(names.Lookup(argv)), argv[:len(argv):len(argv)]) {
					return
				}
			}
		}
	}
}

// TransactionBytes returns the part of HeldBytes that an open transaction uses. It is 0 for a small one,
// which a client may keep open for as long as it likes.
func (s *Session) TransactionBytes() int {
	tx := &s.dispatcher.handlers.transaction.tx
	held := tx.queue.bytes
	if tx.isAdmitted {
		held = tx.countAdmittedBytes()
	}
	return max(0, held-s.client.room.countSmallBytes())
}

// TakeChunks removes the commands of an open transaction from the session, unless its EXEC was admitted. The caller
// must return the chunks with Admit, or drop them once HasTakenChunks is false.
func (s *Session) TakeChunks() (chunks [][]byte) {
	if tx := &s.dispatcher.handlers.transaction.tx; !tx.isAdmitted {
		q := &tx.queue
		chunks, q.chunks, q.bytes = q.chunks, nil, 0
		q.taken += len(chunks)
	}
	return chunks
}

// HasTakenChunks reports whether the session needs the results of TakeChunks.
func (s *Session) HasTakenChunks() bool { return s.dispatcher.handlers.transaction.tx.queue.taken > 0 }

// CountBytesToAdmit returns what TransactionBytes will be after Admit, if the EXEC of a large transaction or a command
// with many keys waits for that call. Otherwise it returns 0.
func (s *Session) CountBytesToAdmit() int {
	tx := &s.dispatcher.handlers.transaction.tx
	if s.dispatcher.wait != waitAdmission || !tx.needsAdmission(s.client.room) || s.client.quitting {
		return 0
	}
	return max(1, tx.countAdmittedBytes()-s.client.room.countSmallBytes()) // the room may have grown since TakeChunks
}

// Admit makes such a command runnable. taken has all results of TakeChunks since MULTI, in order.
func (s *Session) Admit(taken [][]byte) {
	tx := &s.dispatcher.handlers.transaction.tx
	tx.queue.chunks, tx.queue.taken = append(taken, tx.queue.chunks...), 0
	tx.isAdmitted = true
}
