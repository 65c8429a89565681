package aof

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// This file splits the commands that write long strings. The reader first skips such a value, and so learns whether the
// file has the whole command. The command then runs with an empty value, and the parts follow from the file. A file has
// only the commands that took effect, so the parts need no condition.

// maxPartBytes limits the value of a command that writes a part.
const maxPartBytes = 1 << 20

// maxChunkBytes limits a chunk of a Bloom filter, which is split like a string. Those of a rewrite can exceed any
// limit of the store.
const maxChunkBytes = 256 << 10

// skippedValue is a word that was left in the file.
type skippedValue struct {
	command, word int // indexes
	*io.SectionReader
}

// step is a command, or the parts of a value.
type step struct {
	words []string // nil for parts

	key          string
	value        io.Reader
	offset, left int64 // bytes
	placement    placement
}

// placement says where the parts of a value go.
type placement int

const (
	intoEmpty placement = iota // parts that are zero can be left out
	overOld
	atEnd
	intoFilter
)

// isLongString reports whether the next word of a command, which has this size, writes a string of more than
// r.maxValue bytes.
func (r *Reader) isLongString(before []string, size int64) bool {
	index := len(before)
	if r.file == nil || index < 2 || size > rdb.MaxStringBytes {
		return false
	}
	if index == 3 && isRestore(before[0]) {
		return r.isLongPayload(size)
	}
	if index == 3 && strings.EqualFold(before[0], dump.LoadChunk) {
		return size > maxChunkBytes
	}
	if size <= r.maxValue {
		return false
	}
	switch strings.ToUpper(before[0]) {
	case "SET", "SETNX", "GETSET", "APPEND":
		return index == 2
	case "SETRANGE":
		return index == 3
	case "MSET", "MSETNX":
		return index%2 == 0
	case "MSETEX":
		return index%2 == 1
	}
	return false
}

func isRestore(name string) bool {
	return strings.EqualFold(name, "RESTORE") || strings.EqualFold(name, "RESTORE-ASKING")
}

// isLongPayload is isLongString for RESTORE, whose payload may be compressed.
func (r *Reader) isLongPayload(size int64) bool {
	const headBytes = 32 // the type and the lengths
	head, _ := r.in.Peek(int(min(size, headBytes)))
	value, err := rdb.OpenStringPayload(bytes.NewReader(head))
	return err == nil && max(size, value.Size) > r.maxValue
}

func (r *Reader) skipValue(command, word int, size int64) error {
	read, _ := r.file.Seek(0, io.SeekCurrent)
	section := io.NewSectionReader(r.file, read-int64(r.in.Buffered()), size)
	r.skipped = append(r.skipped, skippedValue{command, word, section})
	_, err := r.in.Discard(int(size) + len("\r\n"))
	return err
}

// planSteps returns the commands, each followed by the parts of its skipped values.
func (r *Reader) planSteps(commands [][]string) (steps []step, err error) {
	skipped := r.skipped
	for i, words := range commands {
		at := len(steps)
		steps = append(steps, step{words: words})
		for ; len(skipped) > 0 && skipped[0].command == i; skipped = skipped[1:] {
			v := skipped[0]
			parts := step{key: words[1], value: v, left: v.Size()}
			switch name := strings.ToUpper(words[0]); {
			case name == "APPEND":
				parts.placement = atEnd
			case name == "SETRANGE": // the store refuses the first step if the offset is invalid
				parts.placement = overOld
				parts.offset, _ = strconv.ParseInt(words[2], 10, 64)
			case name == dump.LoadChunk: // an empty chunk may be invalid, so only the parts run
				cursor, _ := strconv.ParseInt(words[2], 10, 64)
				parts.placement, parts.offset = intoFilter, cursor-1-v.Size()
				steps = steps[:at]
			case isRestore(name):
				value, err := rdb.OpenStringPayload(dump.RDBSource{Reader: bufio.NewReader(v)})
				if err != nil {
					return nil, err
				}
				steps[at].words = convertRestore(words)
				parts.value, parts.left = value.Value, value.Size
			case isOverwritten(words, v.word):
				continue
			default:
				parts.key = words[v.word-1]
			}
			steps = append(steps, parts)
		}
	}
	return steps, nil
}

// convertRestore returns the SET of an empty string that has the expiry of a RESTORE.
func convertRestore(words []string) []string {
	set, ttl := []string{"SET", words[1], ""}, words[2]
	switch {
	case ttl == "0":
		return set
	case slices.ContainsFunc(words[4:], func(word string) bool { return strings.EqualFold(word, "ABSTTL") }):
		return append(set, "PXAT", ttl)
	}
	return append(set, "PX", ttl)
}

// isOverwritten reports whether a command for several keys has a later value for the key of the one at an index.
func isOverwritten(words []string, index int) bool {
	end := 0
	switch strings.ToUpper(words[0]) {
	case "MSET", "MSETNX":
		end = len(words)
	case "MSETEX":
		pairs, _ := strconv.Atoi(words[1])
		end = min(2+2*pairs, len(words))
	}
	for i := index + 1; i < end; i += 2 {
		if words[i] == words[index-1] {
			return true
		}
	}
	return false
}

// takeStep returns the next pending command.
func (r *Reader) takeStep() (commands [][]string, err error) {
	s := &r.pending[0]
	words := s.words
	if words == nil {
		words, err = s.readPart(min(r.maxValue, maxPartBytes))
	}
	if err != nil {
		return nil, err
	}
	if s.left == 0 {
		r.pending = r.pending[1:]
	}
	return [][]string{words}, nil
}

// readPart returns the command for the next part that must be written.
func (s *step) readPart(partBytes int64) ([]string, error) {
	if s.placement == intoFilter {
		partBytes = min(partBytes, maxChunkBytes)
	}
	buf := make([]byte, partBytes)
	for {
		part, offset := buf[:min(partBytes, s.left)], s.offset
		if _, err := io.ReadFull(s.value, part); err != nil {
			return nil, fmt.Errorf("the value of %.60q can't be read: %w", s.key, err)
		}
		s.offset += int64(len(part))
		s.left -= int64(len(part))
		if s.placement == atEnd {
			return []string{"APPEND", s.key, string(part)}, nil
		}
		if s.placement == intoFilter {
			return []string{dump.LoadChunk, s.key, strconv.FormatInt(s.offset+1, 10), string(part)}, nil
		}
		if s.placement == overOld || s.left == 0 || bytes.Count(part, []byte{0}) < len(part) {
			return []string{"SETRANGE", s.key, strconv.FormatInt(offset, 10), string(part)}, nil
		}
	}
}
