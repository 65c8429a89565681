package failover

import (
	"context"
	"net"

	"github.com/distributedstorage/ds/internal/router/raftnode"
)

// serveIndexer passes a connection of this router's indexer to the leader, and does not block. It closes the
// connection if there is no leader for a while, or when the leader changes. The indexer then opens another one.
func (r *Router) serveIndexer(conn net.Conn) {
	go func() { // not one of r.tasks, because the indexer outlives them
		ctx, cancel := context.WithTimeout(context.Background(), r.failoverAfter()+r.awayAfter())
		defer cancel()
		err := r.withLeader(ctx, func(l *leadership) error {
			l.core.ServeIndexer(conn)
			return nil
		}, func(ctx context.Context, leader int) error {
			to, err := r.member.DialProxy(ctx, leader, raftnode.Indexer, nil)
			if err == nil {
				r.proxyIndexer(conn, to, leader)
			}
			return err
		})
		if err != nil {
			conn.Close()
		}
	}()
}

// proxyIndexer copies bytes between the indexer and the leader, until one of them closes or the leader changes.
func (r *Router) proxyIndexer(conn, to net.Conn, leader int) {
	defer conn.Close()
	defer to.Close()
	ended := make(chan error, 2)
	go func() { ended <- copyStream(to, conn) }()
	go func() { ended <- copyStream(conn, to) }()
	for {
		_, current, changed := r.watchLeader()
		if current != leader {
			return
		}
		select {
		case <-changed:
		case <-ended:
			return
		case <-r.stop:
			return
		}
	}
}
