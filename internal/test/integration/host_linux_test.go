package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/syncfilter"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// The processes get SIGHUP and lose the reader of their logs. They must survive their next log line.
func TestLogReaderGone(t *testing.T) {
	runScenario(t, func(s *scenario) {
		left := []*testbed.Program{s.Router, s.Servers[0]}
		for _, p := range left {
			p.CloseLogPipe()
			require.NoError(s.T, p.Signal(syscall.SIGHUP))
		}
		s.Servers[1].Kill()
		s.awaitProgress()
		s.start(1)
		s.awaitLog(s.Servers[1], "session established") // the router logs this too
		for _, p := range left {
			if !p.Running() {
				s.Fatalf("%s has ended: %s", p.Name, p.Tail(3))
			}
		}
		s.awaitProgress()
	})
}

// zeroSizeStatfs is a strace injection that makes statfs report a file system of size zero.
var zeroSizeStatfs = "statfs:poke_exit=@arg2=" + strings.Repeat("00", 56)

// TestFailingSystemCalls injects system call failures that occur on some hosts and in some containers.
//
//test:syncs
func TestFailingSystemCalls(t *testing.T) {
	if syncfilter.IsSkipping() {
		t.Fatal("strace can't fail a sync under nosync")
	}
	strace := difftest.Need(t, "strace", "strace")
	runScenario(t, func(s *scenario) {
		s.Router.Kill()
		s.injectSyscallFaults(strace, s.Router, "io_getevents:error=EPERM", "epoll_ctl:error=ENOSPC:when=20+10", "fdatasync:error=EINTR:when=2+3", zeroSizeStatfs)
		// strace counts calls per thread, so now and then the injected ENOSPC hits a call that the startup
		// needs. The router is right to exit then, and a supervisor would restart it.
		err := s.StartRouter(s.ctx)
		for retries := 0; retries < 5 && err != nil && strings.Contains(err.Error(), syscall.ENOSPC.Error()); retries++ {
			err = s.StartRouter(s.ctx)
		}
		require.NoError(s.T, err)
		for _, p := range s.Servers {
			p.Kill()
			s.injectSyscallFaults(strace, p, "fdatasync:error=EINTR:when=2+3", zeroSizeStatfs)
			require.NoError(s.T, p.Start())
		}
		s.awaitInSync()
		s.Servers[1].Kill()
		s.awaitProgress()
		s.start(1)
		s.awaitInSync()
	})
}

// injectSyscallFaults runs the next incarnations of a process under strace, with the given injections.
func (s *scenario) injectSyscallFaults(strace string, p *testbed.Program, injections ...string) {
	s.Helper()
	var calls, options []string
	for _, i := range injections {
		call, _, _ := strings.Cut(i, ":")
		calls = append(calls, call)
		options = append(options, "-e inject="+i)
	}
	script := filepath.Join(s.TempDir(), p.Name)
	text := fmt.Sprintf("#!/bin/sh\nexec %s -D -f --seccomp-bpf -qq -o /dev/null -e trace=%s %s %s \"$@\"\n",
		strace, strings.Join(calls, ","), strings.Join(options, " "), p.Binary)
	require.NoError(s.T, os.WriteFile(script, []byte(text), 0o755))
	p.Binary = script
}
