package load

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// errNotSent marks a fault before the command left: the connection was not made.
var errNotSent = errors.New("no connection to the router")

// replyTimeout is how long a client waits for an answer: well above the store's own deadline of 500
// ms.
const replyTimeout = 3 * time.Second

// Client is a connection that never sends anything twice. Docker's proxy accepts connections for a
// router that is not there yet, so a new connection proves itself by a PING before it carries a
// command.
func Client(address string, database int) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: address, DB: database,
		MaxRetries: -1, DialerRetries: 1,
		ReadTimeout: replyTimeout, WriteTimeout: replyTimeout,
		PoolSize: 1, ContextTimeoutEnabled: true, DisableIdentity: true,
		Dialer: dial,
	})
}

// dial tries addresses with commas apart one after the other, as libraries do with a name that has several.
// Name servers give them in any order.
func dial(ctx context.Context, network, addresses string) (conn net.Conn, err error) {
	list := strings.Split(addresses, ",")
	for _, n := range rand.Perm(len(list)) {
		if conn, err = dialOne(ctx, network, list[n]); err == nil {
			break
		}
	}
	return conn, err
}

func dialOne(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	if err := ping(conn); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return conn, nil
}

func ping(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
		return err
	}
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return err
	}
	line, err := bufio.NewReaderSize(conn, 16).ReadString('\n') // the reply is all there is to read
	if err != nil {
		return err
	}
	if line != "+PONG\r\n" {
		return fmt.Errorf("PING was answered %q", line)
	}
	return conn.SetDeadline(time.Time{})
}

// dialAny connects as a library does by default: to the first of the addresses that takes it.
func dialAny(ctx context.Context, network, addresses string) (conn net.Conn, err error) {
	for address := range strings.SplitSeq(addresses, ",") {
		if conn, err = (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, address); err == nil {
			break
		}
	}
	return conn, err
}
