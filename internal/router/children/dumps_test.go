package children

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/test/require"
)

// installDsctl makes a shell script the router's dsctl.
func installDsctl(t *testing.T, script string) {
	require.SkipInQuickRun(t, "starts a shell")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "dsctl"), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func newTestDumper(t *testing.T) (d *Dumper, dir string) {
	dir = t.TempDir()
	return NewDumper(Env{BackupDir: dir, DumpName: "dump.rdb", Log: zap.NewNop()}), dir
}

func closeConn(conn net.Conn) { conn.Close() }

func startKeptDump(ctx context.Context, d *Dumper, final bool) <-chan error {
	request := respserver.KeptDumpRequest{Path: filepath.Join(d.env.BackupDir, "dump"), Final: final, Serve: closeConn}
	result := make(chan error, 1)
	go func() {
		_, err := d.WriteKeptDump(ctx, request)
		result <- err
	}()
	return result
}

func requireExitError(t *testing.T, err error) {
	t.Helper()
	if !errors.As(err, new(*exec.ExitError)) {
		t.Fatalf("the result is %v, want the exit status of dsctl", err)
	}
}

// The output looks like that of a success. Each dump also needs the turn of the one that has failed before it.
func TestFailureOfDsctlFailsEachKindOfDump(t *testing.T) {
	installDsctl(t, `echo '{"keys":1}'; exit 3`)
	d, dir := newTestDumper(t)
	ctx, cancel := context.WithTimeout(t.Context(), require.WaitLimit)
	defer cancel()
	_, err := d.SaveDump(ctx, dir, closeConn)
	requireExitError(t, err)
	requireExitError(t, d.SendDump(ctx, closeConn, io.Discard, true))
	requireExitError(t, <-startKeptDump(ctx, d, true))
	require.Equal(t, len(d.turn), 0)
}

func TestOutputThatIsLostFailsTheChild(t *testing.T) {
	gone := errors.New("the client is gone")
	client, to := io.Pipe()
	client.CloseWithError(gone)
	require.ErrorIs(t, runWithOutput(exec.Command("/bin/sh", "-c", "echo dump"), to), gone)
}

// The final dump has the last writes before a stop, and nothing would repeat it.
func TestOnlyAnAutomaticDumpGivesWay(t *testing.T) {
	installDsctl(t, `until [ -e ended ]; do /bin/sleep 0.05; done; exit 3`)
	ctx, cancel := context.WithTimeout(t.Context(), require.WaitLimit)
	defer cancel()
	for _, final := range []bool{false, true} {
		d, dir := newTestDumper(t)
		result := startKeptDump(ctx, d, final)
		select {
		case d.wanted <- struct{}{}: // as takeTurn does for another dump
		case err := <-result:
			t.Fatalf("the dump has ended early: %v", err)
		}
		if !final {
			require.ErrorIs(t, <-result, ErrGaveWay)
			continue
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "ended"), nil, 0o600))
		requireExitError(t, <-result)
	}
}

func TestDumpWaitsForItsTurnAndAsksForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, taken := NewDumper(Env{}), make(chan error, 1)
		require.NoError(t, d.takeTurn(t.Context()))
		go func() { taken <- d.takeTurn(t.Context()) }()
		<-d.wanted
		synctest.Wait()
		require.Equal(t, len(taken), 0)
		<-d.turn
		require.NoError(t, <-taken)
	})
}
