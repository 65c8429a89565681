package respserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

var errDump = errors.New("the disk is full")

// dumpingPort is a port whose dumps end when the test says so.
type dumpingPort struct {
	*Server
	t       *testing.T
	engine  *mapEngine
	begun   chan struct{} // a token for each dump
	results chan error
	stops   chan resp.Shutdown
}

func startDumpingPort(t *testing.T, keeper DumpKeeper) *dumpingPort {
	p := &dumpingPort{
		t: t, begun: make(chan struct{}, 8), results: make(chan error, 8), stops: make(chan resp.Shutdown, 8),
	}
	p.Server, p.engine = startPort(t, func(c *Config) {
		c.Keeper, c.Submit = keeper, c.Engine.(*mapEngine).Submit
		c.Shutdown = func(options resp.Shutdown, _ string) { p.stops <- options }
		c.Save = func(ctx context.Context, _ string, _ func(net.Conn)) (int64, error) {
			p.begun <- struct{}{}
			select {
			case err := <-p.results:
				return 0, err
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
	})
	return p
}

func receive[T any](t *testing.T, what string, from chan T) T {
	t.Helper()
	require.Eventually(t, what, func() bool { return len(from) > 0 })
	return <-from
}

// sendHeldWrite returns a new client whose SET waits for the end of a pause.
func sendHeldWrite(t *testing.T, s *Server) *testClient {
	t.Helper()
	writer := dial(t, s)
	writer.expect("GET held\r\nSET held v", "$-1")
	require.Eventually(t, "the write is held", func() bool { return s.pausedClients() == 1 })
	return writer
}

func holdsWrites(s *Server) bool {
	_, checks := (*host)(s).BeginBatch()
	return checks&resp.CheckPauseWrites != 0
}

// beginFinalSave returns a client whose SHUTDOWN SAVE has begun its dump.
func (p *dumpingPort) beginFinalSave() *testClient {
	admin := dial(p.t, p.Server)
	admin.send("SHUTDOWN SAVE\r\n")
	receive(p.t, "the dump", p.begun)
	return admin
}

func TestShutdownSaveHoldsWritesUntilTheStop(t *testing.T) {
	p := startDumpingPort(t, nil)
	p.beginFinalSave()
	dial(t, p.Server).expect("CLIENT PAUSE 3600000 WRITE\r\nCLIENT UNPAUSE", "+OK", "+OK")
	writer := sendHeldWrite(t, p.Server)
	require.Equal(t, len(p.stops), 0)
	p.results <- nil
	require.Equal(t, receive(t, "the stop", p.stops), resp.Shutdown{Save: true})
	require.Equal(t, holdsWrites(p.Server), true)
	p.TurnOff(t.Context())
	rest, _ := io.ReadAll(writer.in)
	require.Equal(t, string(rest), "")
}

func TestShutdownSaveWaitsForWritesInProgress(t *testing.T) {
	p := startDumpingPort(t, nil)
	admin := dial(t, p.Server)
	admin.expect("PING", "+PONG")
	writer := dial(t, p.Server)
	p.engine.holdReplies()
	writer.send("SET k v\r\n")
	<-p.engine.arrived
	p.engine.mu.Lock()
	p.engine.hold = false // only the write is slow
	p.engine.mu.Unlock()
	admin.send("SHUTDOWN SAVE\r\n")
	require.Eventually(t, "the pause", func() bool { return holdsWrites(p.Server) })
	admin.wantNothing()
	require.Equal(t, len(p.begun), 0)
	p.engine.release()
	writer.want("+OK")
	receive(t, "the dump", p.begun)
}

func TestStoreServesAgainWithoutItsFinalDump(t *testing.T) {
	const refusal = "-ERR Errors trying to SHUTDOWN. Check logs."
	p := startDumpingPort(t, nil)
	for _, fails := range []bool{false, true} {
		first, second := p.beginFinalSave(), dial(t, p.Server)
		second.send("SHUTDOWN SAVE\r\n")
		require.Eventually(t, "the second request", func() bool {
			p.saves.Lock()
			defer p.saves.Unlock()
			return len(p.saves.final.waiters) == 2
		})
		writer := sendHeldWrite(t, p.Server)
		if fails {
			p.results <- errDump
		} else {
			dial(t, p.Server).expect("SHUTDOWN ABORT", "+OK")
		}
		first.want(refusal)
		second.want(refusal)
		require.Equal(t, holdsWrites(p.Server), false)
		writer.expect("DEL held", "+OK", ":1")
		require.Equal(t, p.DescribeSaves().Failed, fails)
		first.expect("SHUTDOWN ABORT", "-ERR No shutdown in progress.")
	}
	require.Equal(t, len(p.stops)+len(p.begun), 0)
}

func TestOtherShutdownsLeaveTheDumpToTheStop(t *testing.T) {
	p := startDumpingPort(t, nil)
	dial(t, p.Server).expect("SHUTDOWN SAVE NOSAVE\r\nSHUTDOWN ABORT NOW", "-ERR syntax error", "-ERR syntax error")
	for options, want := range map[string]resp.Shutdown{
		"": {}, "NOSAVE NOW": {NoSave: true}, "SAVE FORCE": {Save: true, Force: true},
	} {
		dial(t, p.Server).send("SHUTDOWN " + options + "\r\n")
		require.Equal(t, receive(t, "the stop", p.stops), want)
	}
	require.Equal(t, len(p.begun), 0)
}

// fakeKeeper reports what the test sets.
type fakeKeeper struct {
	sync.Mutex
	dump resp.KeptDump
	log  resp.KeptLog
}

func (*fakeKeeper) Begin(*Server) {}
func (*fakeKeeper) RunSave(_ context.Context, write WriteDump) error {
	_, err := write("")
	return err
}

func (*fakeKeeper) AddProblems(*health.Report) {}
func (*fakeKeeper) Finish()                    {}

func (*fakeKeeper) RunFinalSave(context.Context, WriteDump) error { return errDump }

func (k *fakeKeeper) setDump(to resp.KeptDump) {
	k.Lock()
	defer k.Unlock()
	k.dump = to
}

func (k *fakeKeeper) DescribeDump() resp.KeptDump {
	k.Lock()
	defer k.Unlock()
	return k.dump
}

func (k *fakeKeeper) RequestRewrite() {
	k.Lock()
	defer k.Unlock()
	k.log.Rewriting = true
}

func (k *fakeKeeper) DescribeLog() resp.KeptLog {
	k.Lock()
	defer k.Unlock()
	return k.log
}

func TestKeeperServesRewritesAndFinalDumps(t *testing.T) {
	p := startDumpingPort(t, &fakeKeeper{})
	p.results <- nil // a plain dump would succeed
	k := dial(t, p.Server)
	k.expect("BGREWRITEAOF", "+Background append only file rewriting started")
	require.Equal(t, p.DescribeSaves().Log.Rewriting, true)
	k.expect("SHUTDOWN SAVE", "-ERR Errors trying to SHUTDOWN. Check logs.")
}

func TestStatusIsThatOfTheLatestDumpOfEitherKind(t *testing.T) {
	keeper := &fakeKeeper{}
	p := startDumpingPort(t, keeper)
	k := dial(t, p.Server)
	expect := func(failed bool, failures int64) {
		t.Helper()
		status := p.DescribeSaves()
		require.Equal(t, status.Failed, failed)
		require.Equal(t, status.Failures, failures)
	}
	keeper.setDump(resp.KeptDump{Count: 1})
	p.results <- errDump
	k.expect("SAVE", "-ERR the dump has failed: see the router's log")
	expect(true, 1)
	keeper.setDump(resp.KeptDump{Count: 2})
	expect(false, 1)
	keeper.setDump(resp.KeptDump{Count: 2, Failed: true, Failures: 1})
	expect(true, 2)
	p.results <- nil
	k.expect("SAVE", "+OK")
	expect(false, 2)
	keeper.setDump(resp.KeptDump{Count: 2, Failed: true, Failures: 2})
	expect(true, 3)
}

// movingKeeper calls move to put a dump into place after it was written.
type movingKeeper struct {
	fakeKeeper
	move func() error
}

func (k *movingKeeper) RunSave(ctx context.Context, write WriteDump) error {
	return k.RunFinalSave(ctx, write)
}

func (k *movingKeeper) RunFinalSave(_ context.Context, write WriteDump) error {
	_, _ = write("")
	return k.move()
}

func TestDumpIsNoBackupUntilItIsInPlace(t *testing.T) {
	const saveFailure = "-ERR the dump has failed: see the router's log"
	for _, tc := range []struct {
		name, command, reply string
		moveErr              error
		otherBackup          int64 // the time of one that ends after the dump was written
		want                 string
	}{
		{"moved", "SAVE", "+OK", nil, 0, ":200"},
		{"save", "SAVE", saveFailure, errDump, 0, ":100"},
		{"shutdown", "SHUTDOWN SAVE", "-ERR Errors trying to SHUTDOWN. Check logs.", errDump, 0, ":100"},
		{"later backup", "SAVE", saveFailure, errDump, 300, ":300"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			near, far := require.TCPPair(t)
			var s *Server
			keeper := &movingKeeper{move: func() error {
				if stored := s.Settings().BackupTime; stored != 100 {
					t.Errorf("a crash during the move leaves the backup time %d", stored)
				}
				if tc.otherBackup != 0 {
					s.setBackupTime(tc.otherBackup)
				}
				return tc.moveErr
			}}
			s, _ = startPort(t, func(c *Config) {
				c.Keeper, c.Submit = keeper, c.Engine.(*mapEngine).Submit
				c.Shutdown = func(resp.Shutdown, string) {}
				c.Save = func(_ context.Context, _ string, serve func(net.Conn)) (int64, error) {
					serve(far)
					newTestClient(t, near).expect("CONFIG SET backup-time 200", "+OK") // as dsctl backup does
					return 0, nil
				}
			})
			s.setBackupTime(100)
			k := dial(t, s)
			k.expect(tc.command, tc.reply)
			k.expect("LASTSAVE", tc.want)
		})
	}
}

func TestOnlyACompleteDownloadIsABackup(t *testing.T) {
	for _, result := range []error{errDump, nil} {
		s, _ := startPort(t, func(c *Config) {
			c.Sync = func(_ context.Context, _ func(net.Conn), to io.Writer, _ bool) error {
				_, _ = io.WriteString(to, "$5\r\nREDIS")
				return result
			}
		})
		k := dial(t, s)
		k.send("SYNC\r\n")
		k.wantEOF()
		require.Equal(t, s.Stats().Backup != 0, result == nil)
	}
}

// Another site may have been promoted while this one was down. Only the archiver can tell.
func TestWritesWaitForTheFirstReportOfTheArchiver(t *testing.T) {
	s, _ := startPort(t, nil)
	reportAt := func(millis, newest int64) {
		(*host)(s).WithArchive(func(w *health.ArchiveWatch, _ int64) {
			w.Report(health.Archive{Location: "/archive", Newest: newest}, millis)
		})
	}
	require.Equal(t, s.AwaitArchiver(time.Hour), false)
	reportAt(1, 0)
	require.Equal(t, s.AwaitArchiver(time.Hour), false)
	require.Equal(t, holdsWrites(s), false)

	reportAt(2, 1)
	require.Equal(t, s.AwaitArchiver(time.Hour), true)
	admin := dial(t, s)
	admin.expect("CLIENT UNPAUSE\r\nDS ARCHIVE STATUS", "+OK")
	require.Equal(t, strings.HasPrefix(admin.line(), "$"), true)
	writer := sendHeldWrite(t, s)
	writer.wantNothing()
	require.Equal(t, s.AwaitsArchiver(), true)
	reportAt(3, 1)
	require.Eventually(t, "the end of the wait", func() bool { return !s.AwaitsArchiver() })
	writer.want("+OK")

	require.Equal(t, s.AwaitArchiver(0), true)
	require.Eventually(t, "the time limit", func() bool { return !holdsWrites(s) })
}

// The archiver takes its last cut after StopClients, so no write may follow it.
func TestStopOfClientsSparesTheArchiver(t *testing.T) {
	s, e := startPort(t, nil)
	archiver, writer := dial(t, s), dial(t, s)
	writer.expect("PING", "+PONG")
	require.Equal(t, s.HasFeedReader(), false)
	archiver.expect(fmt.Sprintf("DS FEED OPEN %d position", changes.Format), "+OK")
	e.holdReplies()
	writer.send("SET k v\r\n")
	<-e.arrived
	left := make(chan int, 1)
	go func() {
		s.StopClients(t.Context())
		left <- s.ConnCount()
	}()
	writer.wantNothing()
	e.release()
	writer.want("+OK")
	require.Equal(t, receive(t, "the end of the clients", left), 1)
	require.Equal(t, s.HasFeedReader(), true)
	archiver.expect("PING", "+PONG")

	_, late := require.TCPPair(t) // accepted just before the listener was closed
	s.serveConn(late)
	require.Equal(t, s.ConnCount(), 1)
}
