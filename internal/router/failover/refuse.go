package failover

import (
	"bufio"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"
)

// refuseTimeout is how long a refused client gets error replies before its connection is closed.
const refuseTimeout = time.Second

// refuseClient replies to each command of a client with an error. One reply is not enough: client libraries
// start with handshake commands of their own, whose errors they hide.
func refuseClient(conn net.Conn, reason string) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(refuseTimeout))
	in := bufio.NewReader(conn)
	for skipCommand(in) == nil {
		if _, err := conn.Write([]byte("-" + reason + "\r\n")); err != nil {
			return
		}
	}
}

var errCommand = errors.New("malformed command")

// skipCommand reads and discards one command: a RESP array of bulk strings, or an inline command.
func skipCommand(in *bufio.Reader) error {
	words, err := readLength(in, "*")
	for ; words > 0 && err == nil; words-- {
		var length int
		if length, err = readLength(in, "$"); err == nil {
			_, err = in.Discard(length + len("\r\n"))
		}
	}
	return err
}

// readLength reads a RESP header line, and returns the number after the type prefix. It returns 0 for an
// inline command, which lacks the "*".
func readLength(in *bufio.Reader, prefix string) (n int, err error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	text, found := strings.CutPrefix(strings.TrimSpace(string(line)), prefix)
	if !found && prefix == "*" {
		return 0, nil
	}
	if n, err = strconv.Atoi(text); err != nil || n < 0 {
		return 0, errCommand
	}
	return n, nil
}
