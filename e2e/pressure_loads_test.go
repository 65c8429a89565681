package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// valueSet is a group of strings of one length.
type valueSet struct {
	prefix        string
	count, length int
}

var (
	tinyValues   = valueSet{"tiny:", 20_000, 100}
	mediumValues = valueSet{"medium:", 3000, 30_000} // just below the length from which values travel in chunks
	largeValues  = valueSet{"large:", 100, 300_000}
	hugeValues   = valueSet{"huge:", 20, 4 << 20}
	reportValues = valueSet{"report:", 8, 4 << 20} // no load writes them
	// hashFields are the fields of one hash, which exceeds the page cache.
	hashFields = valueSet{"field:", 20_000, 2000}
)

// incompressible is the source of all values.
var incompressible = sync.OnceValue(func() string {
	b := make([]byte, hugeValues.length)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
})

func (s valueSet) key(n int) string { return s.prefix + strconv.Itoa(n%s.count) }

func (s valueSet) value() string { return incompressible()[:s.length] }

// keys returns the nth group of count keys.
func (s valueSet) keys(n, count int) []string {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = s.key(n*count + i)
	}
	return keys
}

// pipeline returns a round that sends one command for each of count keys, and only then reads the replies.
// Any value in a reply must be the set's.
func (s valueSet) pipeline(count int, command func(key, value string) []any) func(context.Context, *redis.Client, int) error {
	return func(ctx context.Context, db *redis.Client, n int) error {
		pipe := db.Pipeline()
		for _, key := range s.keys(n, count) {
			pipe.Do(ctx, command(key, s.value())...)
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			return err
		}
		for _, reply := range replies {
			text, isText := reply.(*redis.Cmd).Val().(string)
			if isText && text != "OK" && text != s.value() {
				return fmt.Errorf("%v: wrong value of %d bytes", reply.Args()[:2], len(text))
			}
		}
		return nil
	}
}

func setValue(key, value string) []any   { return []any{"SET", key, value} }
func getValue(key, _ string) []any       { return []any{"GET", key} }
func renewValue(key, _ string) []any     { return []any{"EXPIRE", key, 86400} }
func setField(field, value string) []any { return []any{"HSET", "hash", field, value} }
func getField(field, _ string) []any     { return []any{"HGET", "hash", field} }

// fillForPressure writes all values that the loads and the probes read.
func fillForPressure(ctx context.Context, db *redis.Client) error {
	err := hashFields.pipeline(hashFields.count, setField)(ctx, db, 0)
	err = errors.Join(err, smallHashFields.pipeline(smallHashFields.count, setSmallField)(ctx, db, 0))
	for _, s := range []valueSet{tinyValues, mediumValues, largeValues, hugeValues, reportValues} {
		err = errors.Join(err, s.pipeline(s.count, setValue)(ctx, db, 0))
	}
	return err
}

var pressureLoads = []pressureLoad{
	// Operations in flight, and the record cache.
	{"SET of 100 B", 2, tinyValues.pipeline(5000, setValue)},
	{"GET of 100 B", 2, tinyValues.pipeline(5000, getValue)},
	{"single GET", 1, tinyValues.pipeline(1, getValue)},
	// Values in flight. EXPIRE moves a value that is in neither its request nor its reply.
	{"EXPIRE of 30 kB", 3, mediumValues.pipeline(1000, renewValue)},
	{"SET of 30 kB", 2, mediumValues.pipeline(300, setValue)},
	{"EXPIRE of 300 kB", 1, largeValues.pipeline(100, renewValue)},
	{"SET of 4 MiB", 6, hugeValues.pipeline(2, setValue)},
	{"GET of 4 MiB", 6, hugeValues.pipeline(2, getValue)},
	// Unread replies.
	{"GET of 30 kB", 2, mediumValues.pipeline(1000, getValue)},
	{"slow reader", 2, readSlowly},
	// The page cache.
	{"HSET", 1, hashFields.pipeline(1000, setField)},
	{"HGET", 2, hashFields.pipeline(5000, getField)},
	// The transaction budget, the journal and the request table.
	{"MULTI", 2, rewriteInTransaction},
	{"locking MULTI", 2, lockedValue.lockInTransactions(1)},
	{"pipelined MULTI", 1, queuedValue.lockInTransactions(4)},
	{"MGET", 2, func(ctx context.Context, db *redis.Client, n int) error {
		return db.MGet(ctx, largeValues.keys(n, 40)...).Err()
	}},
	{"script", 3, holdValuesInScript},
	{"KEYS", 1, func(ctx context.Context, db *redis.Client, _ int) error { return db.Keys(ctx, "medium:*").Err() }},
}

func rewriteInTransaction(ctx context.Context, db *redis.Client, n int) error {
	txn := db.TxPipeline()
	for _, key := range mediumValues.keys(n, 100) {
		txn.Expire(ctx, key, 24*time.Hour)
	}
	txn.Set(ctx, hugeValues.key(n), hugeValues.value(), 0)
	_, err := txn.Exec(ctx)
	return err
}

func writeInTransaction(ctx context.Context, db *redis.Client, n int) error {
	txn := db.TxPipeline()
	for _, key := range mediumValues.keys(n, 100) {
		txn.Set(ctx, key, mediumValues.value(), 0)
	}
	_, err := txn.Exec(ctx)
	return err
}

func holdValuesInScript(ctx context.Context, db *redis.Client, n int) error {
	const script = `
		local held = {}
		for i, key in ipairs(KEYS) do held[i] = redis.call('GET', key) end
		return redis.call('SET', KEYS[1], held[#held])`
	return db.Eval(ctx, script, hugeValues.keys(n, 2)).Err()
}

// readSlowly requests more replies than the sockets can hold, and reads them at 15 MB/s.
func readSlowly(ctx context.Context, db *redis.Client, n int) error {
	conn, err := dialWithIdleTimeout(ctx, "tcp", db.Options().Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	keys := largeValues.keys(n, 60)
	_, err = io.WriteString(conn, "GET "+strings.Join(keys, "\r\nGET ")+"\r\n")
	if err != nil {
		return err
	}
	replies := bufio.NewReader(conn)
	pace := time.Tick(20 * time.Millisecond)
	for _, key := range keys {
		<-pace
		header, err := replies.ReadString('\n')
		if header != fmt.Sprintf("$%d\r\n", largeValues.length) {
			return errors.Join(fmt.Errorf("GET %s: %q", key, header), err)
		}
		_, err = replies.Discard(largeValues.length + len("\r\n"))
		if err != nil {
			return err
		}
	}
	return nil
}

// lockInTransactions returns a round that pipelines count transactions. Each locks the set's key, and reads 4 MiB.
func (s valueSet) lockInTransactions(count int) func(context.Context, *redis.Client, int) error {
	return func(ctx context.Context, db *redis.Client, n int) error {
		pipe := db.Pipeline()
		for _, key := range reportValues.keys(n, count) {
			pipe.Do(ctx, "MULTI")
			pipe.Do(ctx, "GET", key)
			pipe.Do(ctx, "SET", s.key(0), s.value())
			pipe.Do(ctx, "EXEC")
		}
		_, err := pipe.Exec(ctx)
		return err
	}
}

// listSlowLoads returns the loads whose clients have slow links until the pressure ends.
func listSlowLoads(pressureEnded *atomic.Bool) []pressureLoad {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return slowConn{idleTimeoutConn{conn}, pressureEnded}, conn.(*net.TCPConn).SetReadBuffer(2 * slowPieceBytes)
	}
	slowly := func(round func(context.Context, *redis.Client, int) error) func(context.Context, *redis.Client, int) error {
		return func(ctx context.Context, db *redis.Client, n int) error {
			slow := newPressureClient(db.Options().Addr, dial)
			defer slow.Close()
			return round(ctx, slow, n)
		}
	}
	return []pressureLoad{
		{"slow download", 8, slowly(hugeValues.pipeline(4, getValue))}, // more than the sockets of Docker's proxy hold
		{"slow upload", 20, slowly(hugeValues.pipeline(1, setValue))},
		{"slow transaction", 8, slowly(writeInTransaction)},
	}
}

const (
	slowPieceBytes = 64 << 10
	slowByteTime   = time.Second / 400_000 //lint:duration the speed of a link
)

// slowConn transfers 400 kB/s until it hurries.
type slowConn struct {
	net.Conn
	hurries *atomic.Bool
}

func (c slowConn) Read(b []byte) (int, error) { return c.transferPiece(c.Conn.Read, b) }

func (c slowConn) Write(b []byte) (sent int, err error) {
	for sent < len(b) && err == nil {
		var n int
		n, err = c.transferPiece(c.Conn.Write, b[sent:])
		sent += n
	}
	return sent, err
}

func (c slowConn) transferPiece(call func([]byte) (int, error), b []byte) (int, error) {
	n, err := call(b[:min(len(b), slowPieceBytes)])
	if !c.hurries.Load() {
		time.Sleep(time.Duration(n) * slowByteTime)
	}
	return n, err
}
