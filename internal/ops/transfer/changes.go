package transfer

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"
)

// changes are the names of keys that clients have changed, as the store tells them. It tells no
// database.
type changes struct {
	*conn
	answers chan struct{} // closed when the connection has ended
	mu      struct {
		sync.Mutex
		keys    map[string]struct{}
		bytes   int
		emptied bool
		err     error
	}
}

// errEmptied begins everything anew. A store tells so when a database was emptied, and when it can't tell
// all changes.
var errEmptied = errors.New("a database was emptied meanwhile")

// listen has the store tell of every change from now on.
func listen(ctx context.Context, a Address) (*changes, error) {
	c, err := dial(ctx, a)
	if err != nil {
		return nil, err
	}
	c.idle = true
	t := &changes{conn: c, answers: make(chan struct{})}
	t.mu.keys = map[string]struct{}{}
	go t.run()
	if err := t.ask("CLIENT", "TRACKING", "ON", "BCAST"); err != nil {
		t.end()
		return nil, err
	}
	return t, nil
}

// ask sends a command and waits for its answer. All that was told before it is in t.mu then.
func (t *changes) ask(words ...string) error {
	t.send(words...)
	if err := t.flush(); err != nil {
		return err
	}
	late := time.AfterFunc(t.timeout, t.close)
	<-t.answers
	if !late.Stop() {
		return lost{os.ErrDeadlineExceeded}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.err
}

func (t *changes) run() {
	defer close(t.answers)
	for {
		a, err := t.head()
		if err == nil && a.kind != '>' {
			t.answers <- struct{}{}
			continue
		}
		var told [][]byte
		for ; a.n > 0 && err == nil; a.n-- {
			told, err = t.texts(told)
		}
		t.mu.Lock()
		if t.mu.err = err; err != nil {
			t.mu.Unlock()
			return
		}
		t.mu.emptied = t.mu.emptied || len(told) == 1 // no list of names
		for _, key := range told[min(1, len(told)):] {
			if _, known := t.mu.keys[string(key)]; !known {
				t.mu.keys[string(key)] = struct{}{}
				t.mu.bytes += len(key)
			}
		}
		t.mu.Unlock()
	}
}

// crowded reports whether the names should be taken soon, for the memory that they need.
func (t *changes) crowded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.mu.keys) > 100_000 || t.mu.bytes > 16<<20
}

// take returns the keys that have changed since the last call. Whatever any answer of the store has
// shown before, is among them: what it tells comes in order with the answer to a PING.
func (t *changes) take() (keys [][]byte, err error) {
	if err := t.ask("PING"); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.emptied {
		return nil, errEmptied
	}
	for key := range t.mu.keys {
		keys = append(keys, []byte(key))
	}
	clear(t.mu.keys)
	t.mu.bytes = 0
	return keys, nil
}

// end closes the connection, and waits for the goroutine that reads it.
func (t *changes) end() {
	t.close()
	for range t.answers {
	}
}
