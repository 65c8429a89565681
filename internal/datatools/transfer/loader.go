package transfer

import (
	"context"
	"strconv"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// loader writes keys to a store over several pipelined connections. A key always uses the same connection,
// so its last write wins.
type loader []*lane

// lane is one connection of a loader.
type lane struct {
	*respclient.Conn
	db int
}

const lanes = 8

func newLoader(ctx context.Context, a Address) (l loader, err error) {
	for range lanes {
		c, err := dial(ctx, a)
		if err != nil {
			l.close()
			return nil, err
		}
		l = append(l, &lane{Conn: c})
	}
	return l, nil
}

func (l loader) close() {
	for _, n := range l {
		n.Close()
	}
}

// laneFor returns the connection for a key, with its database selected.
func (l loader) laneFor(r *dump.Record) *lane {
	n := l[xxh3.Hash(r.Key)%lanes]
	if n.db != r.DB {
		n.db = r.DB
		_ = n.Send(new(respclient.Pipeline).Select(r.DB)) // the next command returns the error
	}
	return n
}

// putCollection replaces a key with the collection that some commands create, or deletes the key if there
// are none. It uses a transaction, so that a repetition adds nothing.
func (l loader) putCollection(r *dump.Record, create [][]string) error {
	p, key := new(respclient.Pipeline), string(r.Key)
	if create == nil {
		return l.laneFor(r).Send(p.Add("DEL", key))
	}
	if p.Add("MULTI").Add("DEL", key).AddAll(create); r.Expiry > 0 {
		p.Add("PEXPIREAT", key, strconv.FormatInt(r.Expiry, 10))
	}
	return l.laneFor(r).Send(p.Add("EXEC"))
}

// drain waits until every command has its reply.
func (l loader) drain() error {
	for _, n := range l {
		n.Flush()
	}
	for _, n := range l {
		if err := n.Wait(); err != nil {
			return err
		}
	}
	return nil
}
