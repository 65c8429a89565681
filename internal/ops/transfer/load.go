package transfer

import (
	"context"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/ops/dump"
)

// load writes keys to a store over several connections. A key always takes the same one, so its latest
// write counts.
type load []*lane

// lane is one of the connections.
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
	news *sync.Cond
}

const lanes = 8

func newLoad(ctx context.Context, a Address) (l load, err error) {
	for range lanes {
		c, err := dial(ctx, a)
		if err != nil {
			l.end()
			return nil, err
		}
		c.idle = true
		n := &lane{conn: c}
		n.news = sync.NewCond(&n.mu)
		n.ended.Go(n.run)
		l = append(l, n)
	}
	return l, nil
}

func (l load) end() {
	for _, n := range l {
		n.close()
		n.ended.Wait()
	}
}

// run takes the answers.
func (n *lane) run() {
	for {
		_, err := n.head() // no command that is sent here is answered with a text
		n.mu.Lock()
		n.mu.answered++
		if n.mu.err == nil {
			n.mu.err = err
		}
		n.news.Broadcast()
		n.mu.Unlock()
		if err != nil && !refused(err) {
			return
		}
	}
}

// of returns the connection that a key takes, with its database selected.
func (l load) of(db int, key []byte) (*lane, error) {
	n := l[xxh3.Hash(key)%lanes]
	if n.db != db {
		n.db = db
		n.send("SELECT", strconv.Itoa(db))
		n.sent++
	}
	n.sent++
	n.mu.Lock()
	defer n.mu.Unlock()
	return n, n.mu.err
}

func (l load) put(r *dump.Record) error {
	n, err := l.of(r.DB, r.Key)
	if err != nil {
		return err
	}
	return n.sendSet(r)
}

// settle waits until all that was sent has been answered.
func (l load) settle() error {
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
		n.news.Wait()
		if !late.Reset(n.timeout) {
			n.mu.err = lost{os.ErrDeadlineExceeded}
		}
	}
	late.Stop()
	return n.mu.err
}
