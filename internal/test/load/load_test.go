package load

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// startStubServer starts a server that replies pong to PING, accepts HELLO, and sends reply to every other
// command. An empty reply closes the connection.
func startStubServer(t *testing.T, pong, reply string) string {
	return require.Serve(t, require.Listen(t), func(conn net.Conn) {
		for in := respcodec.NewReader(conn); ; {
			answer := reply
			if start, _ := in.Peek(len("PING\r\n")); string(start) == "PING\r\n" {
				_, _ = in.Discard(len(start))
				answer = pong
			} else if command, err := in.ReadReply(); err != nil {
				return
			} else if command.Items[0].Text == "hello" {
				answer = "%1\r\n+proto\r\n:3\r\n"
			}
			if answer == "" {
				return
			}
			fmt.Fprint(conn, answer)
		}
	})
}

func TestOutcomes(t *testing.T) {
	for _, c := range []struct {
		name, pong, reply string
		outcome           history.Outcome
		fault             string
	}{
		{"acknowledged", "+PONG\r\n", "+OK\r\n", history.OK, ""},
		{"nothing written", "+PONG\r\n", "-NOSERVER nobody\r\n", history.Failed, "NOSERVER"},
		{"not serving", "+PONG\r\n", "-NOTSERVING adopt\r\n", history.Failed, "NOTSERVING"},
		{"busy", "+PONG\r\n", "-BUSY full\r\n", history.Failed, "BUSY"},
		{"unknown", "+PONG\r\n", "-UNKNOWN perhaps\r\n", history.Unknown, "UNKNOWN"},
		{"another error", "+PONG\r\n", "-ERR odd\r\n", history.Unknown, "other: ERR odd"},
		{"cut after it was sent", "+PONG\r\n", "", history.Unknown, "cut off"},
		{"cut before it was sent", "", "", history.Failed, "no router"},
	} {
		client := Client(startStubServer(t, c.pong, c.reply), 0)
		outcome, fault := classify(client.Set(context.Background(), "k", "v", 0).Err())
		client.Close()
		if outcome != c.outcome || fault != c.fault {
			t.Errorf("%s: %v %q, want %v %q", c.name, outcome, fault, c.outcome, c.fault)
		}
	}
}

func TestConnectionRefused(t *testing.T) {
	l := require.Listen(t)
	l.Close()
	client := Client(l.Addr().String(), 0)
	defer client.Close()
	if outcome, fault := classify(client.Get(context.Background(), "k").Err()); outcome != history.Failed {
		t.Fatalf("%v %s", outcome, fault)
	}
}

func TestAbsentKeyIsSuccess(t *testing.T) {
	if outcome, _ := classify(redis.Nil); outcome != history.OK {
		t.Fatal(outcome)
	}
}

func TestNames(t *testing.T) {
	if db, key := Split(Name(3, "a/b")); db != 3 || key != "a/b" {
		t.Fatal(db, key)
	}
	ops := []history.Operation{{Key: "1/b"}, {Key: "0/x"}, {Key: "1/a"}, {Key: "1/b"}}
	if got := Touched(ops); !reflect.DeepEqual(got, map[int][]string{0: {"x"}, 1: {"a", "b"}}) {
		t.Fatal(got)
	}
}

func TestRunRecordsUniqueValues(t *testing.T) {
	recorder := history.NewRecorder()
	o := Options{Address: startStubServer(t, "+PONG\r\n", "$-1\r\n"), Workers: 3, Rate: 2000, HotKeys: 4, Databases: 1, MaxValue: 64}
	stop := Background(t.Context(), func(ctx context.Context) { Run(ctx, o, recorder) })
	require.Eventually(t, "50 writes", func() bool { return recorder.Writes() >= 50 })
	stop()
	values := map[string]bool{}
	for _, op := range recorder.Operations() {
		if op.Kind == history.Write && values[op.Value] {
			t.Fatalf("%s was written twice", op.Value)
		}
		values[op.Value] = true
	}
	if len(values) < 10 {
		t.Fatalf("%d values", len(values))
	}
}

func TestFill(t *testing.T) {
	recorder := history.NewRecorder()
	o := Options{Address: startStubServer(t, "+PONG\r\n", "+OK\r\n"), ReadOnly: 3, Databases: 1, MaxValue: 9, Prefix: "p-"}
	require.NoError(t, Fill(o, recorder))
	if got := Touched(recorder.Operations()); !reflect.DeepEqual(got, o.ReadOnlyKeys()) || len(got[0]) != 3 || got[0][0] != "p-kept-0" {
		t.Fatal(got)
	}
	o.Address = startStubServer(t, "+PONG\r\n", "-NOSERVER nobody\r\n")
	if err := Fill(o, recorder); err == nil {
		t.Fatal("Fill succeeded although every write was rejected")
	}
}
