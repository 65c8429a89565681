package failover

import (
	"bufio"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"
)

// refuseFor is how long a client is told that it is not served, before it has to connect again.
const refuseFor = time.Second

// refuse answers each command of a client with an error: libraries begin with some of their own, whose
// errors they keep to themselves.
func refuse(conn net.Conn, why string) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(refuseFor))
	in := bufio.NewReader(conn)
	for skip(in) == nil {
		if _, err := conn.Write([]byte("-" + why + "\r\n")); err != nil {
			return
		}
	}
}

var errCommand = errors.New("that is no command")

// skip reads a command: words with their lengths, or a line.
func skip(in *bufio.Reader) error {
	words, err := head(in, "*")
	for ; words > 0 && err == nil; words-- {
		var length int
		if length, err = head(in, "$"); err == nil {
			_, err = in.Discard(length + len("\r\n"))
		}
	}
	return err
}

// head reads a line with a number behind a sign. A command may also be a line without one.
func head(in *bufio.Reader, sign string) (n int, err error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	text, found := strings.CutPrefix(strings.TrimSpace(string(line)), sign)
	if !found && sign == "*" {
		return 0, nil
	}
	if n, err = strconv.Atoi(text); err != nil || n < 0 {
		return 0, errCommand
	}
	return n, nil
}
