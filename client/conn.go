package client

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

var errConnClosed = errors.New("the connection was closed")

// routerConn is a go-redis client restricted to a single TCP connection. It never redials or retries:
// Client decides both.
type routerConn struct {
	rdb *redis.Client
}

// dial connects to the first router that is serving.
func dial(ctx context.Context, set *settings) (*routerConn, error) {
	if set.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, set.timeout)
		defer cancel()
	}
	rc, err := endpoint.Connect(ctx, set.addr, set.tls, func(ctx context.Context, conn net.Conn) (*routerConn, error) {
		return handshake(ctx, conn, set)
	})
	return rc, translateError(err, false, false)
}

// handshake opens a session on a new connection (HELLO, AUTH, SELECT) and checks that the router serves.
func handshake(ctx context.Context, conn net.Conn, set *settings) (*routerConn, error) {
	var used atomic.Bool
	rc := &routerConn{rdb: redis.NewClient(&redis.Options{
		Addr: conn.RemoteAddr().String(), DB: set.database, Username: set.user, Password: set.password,
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			if used.Swap(true) {
				return closedConn{}, nil
			}
			return conn, nil
		},
		DialTimeout: set.timeout, ReadTimeout: set.timeout, WriteTimeout: set.timeout,
		MaxRetries: -1, DialerRetries: 1, PipelinePoolSize: -1, ConnMaxIdleTime: -1,
		// More than one, so that a single failed dial does not trigger go-redis' own redial loop.
		PoolSize:                 2,
		ContextTimeoutEnabled:    true,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})}
	if err := rc.rdb.Ping(ctx).Err(); err != nil {
		_ = rc.Close()
		return nil, err
	}
	return rc, nil
}

// closedConn is returned to go-redis when it dials a second connection. All I/O on it fails. Returning a
// dial error instead would make go-redis write to the application's log.
type closedConn struct{ net.Conn }

func (closedConn) Read([]byte) (int, error)         { return 0, errConnClosed }
func (closedConn) Write([]byte) (int, error)        { return 0, errConnClosed }
func (closedConn) Close() error                     { return nil }
func (closedConn) SetDeadline(time.Time) error      { return nil }
func (closedConn) SetReadDeadline(time.Time) error  { return nil }
func (closedConn) SetWriteDeadline(time.Time) error { return nil }
func (closedConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (closedConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }

// Close closes the connection, interrupting a roundTrip in progress.
func (t *routerConn) Close() error { return t.rdb.Close() }

func (t *routerConn) ping() error { return t.rdb.Ping(context.Background()).Err() }

// roundTrip pipelines a batch and waits for the replies, which are stored in the commands. sent reports
// whether any bytes may have been written. err is a connection error, never an error reply.
func (t *routerConn) roundTrip(batch []*op) (sent bool, err error) {
	pipe := t.rdb.Pipeline()
	for _, o := range batch {
		_ = pipe.Process(context.Background(), o.cmd)
	}
	_, err = pipe.Exec(context.Background())
	var reply redis.Error
	if err == nil || errors.As(err, &reply) {
		// Exec returns only the first command error. A later command may have hit a connection error.
		return true, connectionError(batch)
	}
	return !errors.Is(err, errConnClosed), err
}

func connectionError(batch []*op) error {
	var reply redis.Error
	err := batch[len(batch)-1].cmd.Err()
	if err == nil || errors.As(err, &reply) {
		return nil
	}
	return err
}
