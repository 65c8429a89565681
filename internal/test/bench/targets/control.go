//go:build linux

package targets

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
)

// Serve runs the control: SET and GET on one map, with a goroutine per client. Do not change it, or earlier
// results lose their baseline.
func Serve(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	m := &values{of: map[string][]byte{}}
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			_ = m.serveConn(conn) // the client disconnected
		}()
	}
}

type values struct {
	sync.Mutex
	of map[string][]byte
}

func (m *values) serveConn(conn net.Conn) error {
	in, out := bufio.NewReaderSize(conn, 64<<10), bufio.NewWriterSize(conn, 64<<10)
	for {
		args, err := readCommand(in)
		if err != nil {
			return err
		}
		m.execute(out, args)
		if in.Buffered() == 0 {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
}

func (m *values) execute(out *bufio.Writer, args [][]byte) {
	switch {
	case len(args) == 3 && string(args[0]) == "SET":
		m.Lock()
		m.of[string(args[1])] = args[2]
		m.Unlock()
		out.WriteString("+OK\r\n")
	case len(args) == 2 && string(args[0]) == "GET":
		m.Lock()
		value := m.of[string(args[1])]
		m.Unlock()
		fmt.Fprintf(out, "$%d\r\n%s\r\n", len(value), value)
	default:
		out.WriteString("-ERR only SET and GET\r\n")
	}
}

// readCommand reads an array of bulk strings.
func readCommand(in *bufio.Reader) ([][]byte, error) {
	n, err := readLength(in, '*')
	if err != nil {
		return nil, err
	}
	args := make([][]byte, n)
	for i := range args {
		size, err := readLength(in, '$')
		if err != nil {
			return nil, err
		}
		args[i] = make([]byte, size+2)
		if _, err := io.ReadFull(in, args[i]); err != nil {
			return nil, err
		}
		args[i] = args[i][:size]
	}
	return args, nil
}

func readLength(in *bufio.Reader, mark byte) (int, error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	if len(line) < 4 || line[0] != mark {
		return 0, fmt.Errorf("invalid length %q", line)
	}
	n, err := strconv.Atoi(string(line[1 : len(line)-2]))
	if err != nil || n < 0 || n > 1<<20 {
		return 0, fmt.Errorf("invalid length %q", line)
	}
	return n, nil
}
