package sentinel

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/transport/respcodec/encode"
)

// Limits of a command. The longest useful ones are AUTH and a SUBSCRIBE to every channel.
const (
	maxArguments = 64
	maxCommand   = 2048 // bytes of all arguments
	maxLine      = 1024
)

var errProtocol = errors.New("Protocol error") //lint:ignore ST1005 Redis' wording

// readCommand reads a RESP array of bulk strings, or an inline command without quotes.
func readCommand(in *bufio.Reader) (argv []string, err error) {
	line, err := readLine(in)
	if err != nil || !strings.HasPrefix(line, "*") {
		return strings.Fields(line), err
	}
	count, err := strconv.Atoi(line[1:])
	if err != nil || count > maxArguments {
		return nil, fmt.Errorf("%w: invalid multibulk length; the limit is %d", errProtocol, maxArguments)
	}
	left := maxCommand
	for range count {
		if line, err = readLine(in); err != nil {
			return nil, err
		}
		length, err := strconv.Atoi(strings.TrimPrefix(line, "$"))
		if err != nil || line[0] != '$' || length < 0 || length > left {
			return nil, fmt.Errorf("%w: invalid bulk length; a command may have %d bytes", errProtocol, maxCommand)
		}
		left -= length
		argument := make([]byte, length+len("\r\n"))
		if _, err := io.ReadFull(in, argument); err != nil {
			return nil, err
		}
		argv = append(argv, string(argument[:length]))
	}
	return argv, nil
}

func readLine(in *bufio.Reader) (string, error) {
	line, err := in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", fmt.Errorf("%w: too big inline request", errProtocol)
	}
	return strings.TrimRight(string(line), "\r\n"), err
}

// A reply is nil, an int, a string, a []any of replies, or one of these types.
type (
	statusReply string
	errorReply  string
	mapReply    []any // keys and values in turn
	pushReply   []any
	nullArray   struct{}
)

const ok = statusReply("OK")

func appendReply(b []byte, reply any, resp3 bool) []byte {
	var elements []any
	switch v := reply.(type) {
	case nil:
		b = encode.Null(b, resp3)
	case nullArray:
		b = encode.NullArray(b, resp3)
	case statusReply:
		b = encode.Simple(b, string(v))
	case errorReply:
		b = encode.Error(b, string(v))
	case int:
		b = encode.Int(b, int64(v))
	case string:
		b = encode.BulkString(b, v)
	case []any:
		b, elements = encode.Array(b, len(v)), v
	case mapReply:
		b, elements = encode.Map(b, len(v)/2, resp3), v
	case pushReply:
		b, elements = encode.Push(b, len(v), resp3), v
	}
	for _, e := range elements {
		b = appendReply(b, e, resp3)
	}
	return b
}
