package transfer

import (
	"context"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
)

// loader writes keys to a store over several pipelined connections. A key always uses the same connection,
// so its last write wins.
type loader []*lane

// lane is one connection of a loader.
type lane struct {
	*conn
	db    int
	sent  int64
	ended sync.WaitGroup
	mu    struct {
		sync.Mutex
		answered int64
		err      error // the first
	}
	replied *sync.Cond
}

const lanes = 8

func newLoader(ctx context.Context, a Address) (l loader, err error) {
	for range lanes {
		c, err := dial(ctx, a)
		if err != nil {
			l.close()
			return nil, err
		}
		c.idle = true
		n := &lane{conn: c}
		n.replied = sync.NewCond(&n.mu)
		n.ended.Go(n.readReplies)
		l = append(l, n)
	}
	return l, nil
}

func (l loader) close() {
	for _, n := range l {
		n.close()
		n.ended.Wait()
	}
}

// readReplies counts the replies until the connection fails.
func (n *lane) readReplies() {
	for {
		_, err := n.readStrings(nil)
		n.mu.Lock()
		n.mu.answered++
		if n.mu.err == nil {
			n.mu.err = err
		}
		n.replied.Broadcast()
		n.mu.Unlock()
		if err != nil && !isErrorReply(err) {
			return
		}
	}
}

// laneFor returns the connection for a key, with its database selected. It counts the commands that the
// caller must then send.
func (l loader) laneFor(r *dump.Record, commands int) (*lane, error) {
	n := l[xxh3.Hash(r.Key)%lanes]
	if n.db != r.DB {
		n.db = r.DB
		n.send("SELECT", strconv.Itoa(r.DB))
		n.sent++
	}
	n.sent += int64(commands)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n, n.mu.err
}

func (l loader) putString(r *dump.Record) error {
	n, err := l.laneFor(r, 1)
	if err != nil {
		return err
	}
	return n.sendSet(r)
}

// putCollection replaces a key with the collection that some commands create, or deletes the key if there
// are none. It uses a transaction, so that a repetition adds nothing.
func (l loader) putCollection(r *dump.Record, create [][]string) error {
	key := string(r.Key)
	commands := [][]string{{"DEL", key}}
	if create != nil {
		commands = append([][]string{{"MULTI"}, {"DEL", key}}, create...)
		if r.Expiry > 0 {
			commands = append(commands, []string{"PEXPIREAT", key, strconv.FormatInt(r.Expiry, 10)})
		}
		commands = append(commands, []string{"EXEC"})
	}
	n, err := l.laneFor(r, len(commands))
	for i := 0; i < len(commands) && err == nil; i++ {
		n.send(commands[i]...)
	}
	return err
}

// drain waits until every command has its reply.
func (l loader) drain() error {
	for _, n := range l {
		if err := n.flush(); err != nil {
			return err
		}
	}
	for _, n := range l {
		if err := n.awaitReplies(); err != nil {
			return err
		}
	}
	return nil
}

// awaitReplies waits until every command has its reply. It fails if a timeout passes without any.
func (n *lane) awaitReplies() error {
	late := time.AfterFunc(n.timeout, n.close)
	n.mu.Lock()
	defer n.mu.Unlock()
	for n.mu.answered < n.sent && n.mu.err == nil {
		n.replied.Wait()
		if !late.Reset(n.timeout) {
			n.mu.err = connLostError{os.ErrDeadlineExceeded}
		}
	}
	late.Stop()
	return n.mu.err
}
