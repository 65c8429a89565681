package stories

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// migrate runs MIGRATE with the arguments that follow the port, and returns the reply or the error as text.
func migrate(t *testing.T, db *redis.Client, target string, args ...any) string {
	host, port, err := net.SplitHostPort(target)
	check(t, err)
	reply, err := db.Do(testContext(t), append([]any{"MIGRATE", host, port}, args...)...).Text()
	if err != nil {
		return err.Error()
	}
	return reply
}

func wantPrefix(t *testing.T, got, want string) {
	t.Helper()
	if !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q…", got, want)
	}
}

func TestMigrateToRedis(t *testing.T) {
	addr, ctx := testbed.FreePort().String(), testContext(t)
	host, port, _ := net.SplitHostPort(addr)
	difftest.StartRedis(t, "--bind", host, "--port", port)
	db, target := rawClient(t, start(t)), redis.NewClient(&redis.Options{Addr: addr})
	defer target.Close()
	check(t, db.Set(ctx, "string", "", time.Hour).Err())
	check(t, db.RPush(ctx, "list", strings.Fields(strings.Repeat("job ", 20_000))).Err())
	check(t, db.XAdd(ctx, &redis.XAddArgs{Stream: "stream", ID: "1-1", Values: []string{"f", "v"}}).Err())

	wantPrefix(t, migrate(t, db, addr, "list", 99, 5000), "ERR Target instance replied with error: ERR DB index")
	if n := target.DBSize(ctx).Val(); n != 0 {
		t.Errorf("the target has %d keys in database 0 after a failed SELECT", n)
	}
	wantPrefix(t, migrate(t, db, addr, "", 0, 5000, "KEYS", "string", "absent", "list", "stream", "list"), "OK")
	got := fmt.Sprint(db.DBSize(ctx).Val(), target.TTL(ctx, "string").Val().Round(time.Hour), target.LLen(ctx, "list").Val(),
		target.TTL(ctx, "list").Val() < 0, target.XLen(ctx, "stream").Val())
	wantPrefix(t, got, "0 1h0m0s 20000 true 1")
	wantPrefix(t, migrate(t, db, addr, "list", 0, 5000), "NOKEY")

	tx := db.TxPipeline()
	tx.Set(ctx, "a", "1", 0)
	tx.Migrate(ctx, host, port, "a", 0, 5*time.Second)
	tx.Set(ctx, "b", "2", 0)
	tx.Migrate(ctx, host, port, "b", 0, 5*time.Second)
	_, err := tx.Exec(ctx)
	check(t, err)
	wantPrefix(t, fmt.Sprint(db.DBSize(ctx).Val(), target.MGet(ctx, "a", "b").Val()), "0 [1 2]")
}

// A store that is its own target must not delete the key that it has just restored.
func TestMigrateToItself(t *testing.T) {
	c, ctx := start(t), testContext(t)
	db := rawClient(t, c)
	check(t, db.Set(ctx, "k", "v", 0).Err())
	wantPrefix(t, migrate(t, db, c.Addr(), "k", 0, 5000, "REPLACE"), "ERR the key was written")
	wantPrefix(t, db.Get(ctx, "k").Val(), "v")
}

// fakeTarget accepts one connection and its SELECT. Once RESTORE arrives, it replies with the result of
// onRestore. The channel is closed when the store has closed the connection.
func fakeTarget(t *testing.T, onRestore func() string) (addr string, closed chan struct{}) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	closed = make(chan struct{})
	go func() {
		defer close(closed)
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			switch lines.Text() {
			case "SELECT":
				_, _ = io.WriteString(conn, "+OK\r\n")
			case "RESTORE":
				_, _ = io.WriteString(conn, onRestore())
			}
		}
	}()
	return l.Addr().String(), closed
}

func TestMigrateKeepsTheKeyOnFailure(t *testing.T) {
	c, ctx := start(t), testContext(t)
	db := rawClient(t, c)
	for _, tc := range []struct {
		name, want string
		timeout    int
		onRestore  func() string
	}{
		{"concurrent write", "ERR the key was written", 60_000, func() string { db.RPush(ctx, "k", "late"); return "+OK\r\n" }},
		{"no reply", "IOERR", 50, func() string { return "" }},
		{"another protocol", "IOERR", 60_000, func() string { return "HTTP/1.1 400 Bad Request\r\n" }},
		{"endless line", "IOERR", 60_000, func() string { return strings.Repeat("-", 10_000) }},
		{"client killed", "", 600_000, func() string { db.ClientKillByFilter(ctx, "TYPE", "normal"); return "" }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			check(t, db.RPush(ctx, "k", "job").Err())
			before := db.LLen(ctx, "k").Val()
			addr, closed := fakeTarget(t, tc.onRestore)
			wantPrefix(t, migrate(t, db, addr, "k", 0, tc.timeout), tc.want)
			select {
			case <-closed:
			case <-ctx.Done():
				t.Fatal("the connection to the target stays open")
			}
			if n, err := db.LLen(ctx, "k").Result(); n < before {
				t.Errorf("the list has %d of %d elements, error %v", n, before, err)
			}
		})
	}
}
