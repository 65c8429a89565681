package testbed

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
)

const (
	keepLines    = 4000
	maxLineBytes = 1 << 20
)

// logBuffer retains the most recent log lines of a process, across restarts.
type logBuffer struct {
	mu struct {
		sync.Mutex
		all     []string
		dropped int           // lines discarded from the front of all
		changed chan struct{} // closed when a line is added
	}
}

func newLogBuffer() *logBuffer {
	l := new(logBuffer)
	l.mu.changed = make(chan struct{})
	return l
}

// read adds lines from r until EOF.
func (l *logBuffer) read(r io.Reader) {
	scan := bufio.NewScanner(r)
	scan.Buffer(nil, maxLineBytes)
	for scan.Scan() {
		l.add(scan.Text())
	}
}

func (l *logBuffer) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.all = append(l.mu.all, line)
	if len(l.mu.all) > 2*keepLines {
		l.mu.dropped += keepLines
		l.mu.all = append([]string(nil), l.mu.all[keepLines:]...)
	}
	close(l.mu.changed)
	l.mu.changed = make(chan struct{})
}

// position returns the number of lines added so far.
func (l *logBuffer) position() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.dropped + len(l.mu.all)
}

// errExited means that the process exited without logging the expected text.
var errExited = errors.New("the process has exited")

// waitFor waits for a line after position mark that contains text. It gives up once exited is closed.
func (l *logBuffer) waitFor(ctx context.Context, mark int, text string, exited <-chan struct{}) (string, error) {
	for last := false; ; {
		line, changed := l.search(mark, text)
		if line != "" {
			return line, nil
		}
		if last {
			return "", errExited
		}
		select {
		case <-changed:
		case <-exited:
			last = true
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
}

func (l *logBuffer) search(mark int, text string) (string, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.mu.all[max(0, min(mark-l.mu.dropped, len(l.mu.all))):] {
		if strings.Contains(line, text) {
			return line, nil
		}
	}
	return "", l.mu.changed
}

// lines returns a copy of the retained lines.
func (l *logBuffer) lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.mu.all)
}

// tail returns the last n lines.
func (l *logBuffer) tail(n int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.mu.all[max(0, len(l.mu.all)-n):], "\n")
}
