package stories

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// worker is a raw connection that has sent a blocking command.
type worker struct {
	*net.TCPConn
	in *bufio.Reader
	id string
}

// block sends inline commands on a new connection, and waits until that many clients are blocked.
func block(t *testing.T, c *embedtest.Cluster, db *redis.Client, lines string, blocked int64) worker {
	t.Helper()
	conn := require.Dial(t, c.Addr())
	check(t, conn.SetDeadline(time.Now().Add(embedtest.Limit)))
	w := worker{TCPConn: conn.(*net.TCPConn), in: bufio.NewReader(conn)}
	require.Success(t)(io.WriteString(conn, "CLIENT ID\r\n"+lines+"\r\n"))
	w.id = w.read(t, 1)[1:]
	awaitBlocked(t, c, db, blocked)
	return w
}

func awaitBlocked(t *testing.T, c *embedtest.Cluster, db *redis.Client, want int64) {
	t.Helper()
	c.Await("clients are blocked", func(ctx context.Context) error {
		if got := infoInt(t, ctx, db, "clients", "blocked_clients"); got != want {
			return fmt.Errorf("%d are, want %d", got, want)
		}
		return nil
	})
}

// read returns the next lines, joined by spaces.
func (w worker) read(t *testing.T, lines int) string {
	t.Helper()
	var all []string
	for range lines {
		line, err := w.in.ReadString('\n')
		check(t, err)
		all = append(all, strings.TrimSpace(line))
	}
	return strings.Join(all, " ")
}

func (w worker) want(t *testing.T, lines string) {
	t.Helper()
	if got := w.read(t, len(strings.Fields(lines))); got != lines {
		t.Errorf("got %q, want %q", got, lines)
	}
}

func (w worker) wantClosed(t *testing.T) {
	t.Helper()
	if rest, err := io.ReadAll(w.in); len(rest) > 0 || err != nil {
		t.Errorf("got %q and %v, want the end of the connection", rest, err)
	}
}

func TestBlockingCommands(t *testing.T) {
	t.Parallel()
	c := start(t)
	db, ctx := rawClient(t, c), testContext(t)
	do := func(want string, args ...any) {
		t.Helper()
		if got, err := db.Do(ctx, args...).Result(); err != nil || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%v: got %v and %v, want %s", args, got, err, want)
		}
	}
	t.Log("commands behind a blocking one wait for it, and a script wakes it")
	w := block(t, c, db, "BRPOP high low 0\r\nLLEN low", 1)
	do("flags=b", "CLIENT", "LIST", "ID", w.id)
	require.Success(t)(io.WriteString(w, "PING\r\n"))
	do("2", "EVAL", "return redis.call('LPUSH', 'low', 'a', 'b')", 0)
	w.want(t, "*2 $3 low $1 a :1 +PONG")
	do("flags=N", "CLIENT", "LIST", "ID", w.id)

	t.Log("MOVE and ZUNIONSTORE wake waiters")
	w = block(t, c, db, "SELECT 1\r\nBLMOVE low done LEFT LEFT 0\r\nSELECT 0\r\nBZPOPMAX scores 0", 1)
	do("1", "MOVE", "low", 1)
	w.want(t, "+OK $1 b +OK")
	awaitBlocked(t, c, db, 1)
	do("2", "ZADD", "source", 1, "m", 2, "n")
	do("2", "ZUNIONSTORE", "scores", 1, "source")
	w.want(t, "*3 $6 scores $1 n $1 2")

	t.Log("a client that is half-closed, killed or unblocked takes nothing")
	half, killed, unblocked := block(t, c, db, "BLPOP jobs 0\r\nSET late 1", 1), block(t, c, db, "BLPOP jobs 0", 2), block(t, c, db, "BLPOP jobs 0", 3)
	check(t, half.CloseWrite())
	half.wantClosed(t)
	do("1", "CLIENT", "KILL", "ID", killed.id)
	do("1", "CLIENT", "UNBLOCK", unblocked.id)
	do("1", "RPUSH", "jobs", "a")
	do("1", "EXISTS", "jobs", "late")
	killed.wantClosed(t)
	unblocked.want(t, "*-1")

	t.Log("the wait is not in the slow log")
	do("OK", "CONFIG", "SET", "slowlog-log-slower-than", 300_000)
	do("OK", "SLOWLOG", "RESET")
	w = block(t, c, db, "BLPOP none 0.3\r\nBLPOP none 0", 1)
	w.want(t, "*-1")
	awaitBlocked(t, c, db, 1)
	if log := fmt.Sprint(db.SlowLogGet(ctx, 100).Val()); strings.Contains(log, "BLPOP") {
		t.Errorf("slow log: %s", log)
	}

	t.Log("a shutdown closes the connection without a reply")
	c.StopRouter()
	w.wantClosed(t)
}

// Blocked workers keep their positions while servers are down and replicas move.
func TestBlockedWorkersOutlastResizeAndOutage(t *testing.T) {
	t.Parallel()
	c := start(t)
	db, ctx := rawClient(t, c), testContext(t)
	var workers []worker
	for n := range int64(20) {
		workers = append(workers, block(t, c, db, "BRPOP high low 0", n+1))
	}
	c.KillServer(0, 1, 2)
	if err := db.LPush(ctx, "low", "lost").Err(); err == nil {
		t.Error("a push succeeded without servers")
	}
	c.StartAll()
	first, err := c.Client(0).Resize(ctx, "3", "DUPLICATION", "2")
	check(t, err)
	c.Await("replicas move", func(ctx context.Context) error {
		size, err := c.Client(0).Resize(ctx)
		if err == nil && size.Left > first.Left-5 {
			err = fmt.Errorf("%d of %d are left", size.Left, first.Left)
		}
		return err
	})
	for n, w := range workers {
		check(t, db.LPush(ctx, "low", fmt.Sprint("job", n%10)).Err())
		w.want(t, fmt.Sprint("*2 $3 low $4 job", n%10))
	}
}
