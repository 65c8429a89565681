package aof

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// MeasureDump returns the length of the dump with which a file begins, or 0, and the server that has written it.
func MeasureDump(file io.Reader) (int64, rdb.Origin, error) {
	in := bufio.NewReaderSize(file, 256<<10)
	if head, _ := in.Peek(16); !rdb.HasMagic(string(head)) {
		return 0, rdb.Origin{}, nil
	}
	records, err := rdb.NewReader(dump.RDBSource{Reader: in})
	for r := new(dump.Record); r != nil && err == nil; {
		r, err = records.Next()
	}
	return records.Offset(), records.Origin(), err
}

// ErrTruncated means that a file ends within a command or a transaction, as after a crash of Redis.
var ErrTruncated = errors.New("it ends with an incomplete command or transaction")

// Reader reads the commands that follow the dump.
type Reader struct {
	in *respcodec.Reader

	file     *io.SectionReader // nil unless it splits commands
	maxValue int64
	skipped  []skippedValue // of the last call of readTransaction
	pending  []step
}

// NewReader returns a Reader of commands.
func NewReader(commands io.Reader) *Reader { return &Reader{in: respcodec.NewReader(commands)} }

// NewSplittingReader returns a Reader that splits the commands that write more than maxValue bytes to a string.
func NewSplittingReader(commands *io.SectionReader, maxValue int64) *Reader {
	return &Reader{file: commands, in: respcodec.NewReader(commands), maxValue: maxValue}
}

// Next returns one command, or those of a whole transaction without MULTI and EXEC. If one of them is split, they are
// returned one by one. At the end it returns io.EOF or ErrTruncated.
func (r *Reader) Next() (commands [][]string, err error) {
	if len(r.pending) == 0 {
		commands, err = r.readTransaction()
		if err != nil || len(r.skipped) == 0 {
			return commands, err
		}
		r.pending, err = r.planSteps(commands)
		if err != nil {
			return nil, err
		}
	}
	return r.takeStep()
}

// readTransaction reads a command or a transaction.
func (r *Reader) readTransaction() (commands [][]string, err error) {
	r.skipped = nil
	for inTransaction := false; ; {
		if _, err := r.in.Peek(1); err == io.EOF && !inTransaction {
			return nil, err
		}
		switch words, err := r.readCommand(len(commands)); {
		case err == io.EOF:
			return nil, ErrTruncated
		case err != nil:
			return nil, err
		case words == nil:
		case strings.EqualFold(words[0], "MULTI"):
			inTransaction = true
		case strings.EqualFold(words[0], "EXEC"):
			return commands, nil
		case inTransaction:
			commands = append(commands, words)
		default:
			return [][]string{words}, nil
		}
	}
}

// readCommand reads the command at an index of its transaction. It returns nil for an annotation, such as a timestamp.
func (r *Reader) readCommand(index int) (words []string, err error) {
	if first, _ := r.in.Peek(1); string(first) == "#" {
		_, err = r.in.ReadSlice('\n')
		return nil, err
	}
	count, err := r.readLength('*')
	if err == nil && count == 0 {
		return nil, errors.New("it is damaged: a command is empty")
	}
	for ; err == nil && count > 0; count-- {
		var word string
		word, err = r.readWord(index, words)
		words = append(words, word)
	}
	return words, err
}

// readWord reads the word that follows some others. It skips the value of a long string, and returns "" for it.
func (r *Reader) readWord(command int, before []string) (string, error) {
	size, err := r.readLength('$')
	if err != nil {
		return "", err
	}
	if r.isLongString(before, size) {
		return "", r.skipValue(command, len(before), size)
	}
	return r.in.ReadBody(size)
}

func (r *Reader) readLength(kind byte) (int64, error) {
	if first, err := r.in.Peek(1); err != nil {
		return 0, err
	} else if first[0] != kind {
		next, _ := r.in.Peek(20)
		return 0, fmt.Errorf("it is damaged: %q is not a part of a command", next)
	}
	header, err := r.in.ReadHeader()
	if errors.Is(err, respcodec.ErrProtocol) || err == nil && header.Kind != kind {
		return 0, errors.New("it is damaged: a length is not valid")
	}
	return header.N, err
}
