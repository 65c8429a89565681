package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestLogReaderGone: the terminal that started the programs is closed, and so is what reads their
// logs. They say something, and go on.
func TestLogReaderGone(t *testing.T) {
	tell(t, func(s *story) {
		left := []*testbed.Program{s.Router, s.Servers[0]}
		for _, p := range left {
			p.Unread()
			must(s.T, p.Signal(syscall.SIGHUP))
		}
		s.Servers[1].Kill()
		s.progress()
		s.start(1)
		s.says(s.Servers[1], "session stands") // which the router says too
		for _, p := range left {
			if !p.Running() {
				s.Fatalf("%s has ended: %s", p.Name, p.Tail(3))
			}
		}
		s.progress()
	})
}

// noSize is how strace answers statfs with a file system of no size.
var noSize = "statfs:poke_exit=@arg2=" + strings.Repeat("00", 56)

// TestOddHosts has system calls fail as they do on some hosts, or in some containers.
func TestOddHosts(t *testing.T) {
	strace := difftest.Need(t, "strace", "strace")
	tell(t, func(s *story) {
		s.KillRouter()
		s.on(strace, s.Router, "io_getevents:error=EPERM", "epoll_ctl:error=ENOSPC:when=20+10", "fdatasync:error=EINTR:when=2+3", noSize)
		// strace counts calls per thread, so now and then the injected ENOSPC hits a call that the startup
		// needs. The router is right to exit then, and a supervisor would restart it.
		err := s.StartRouter(s.ctx)
		for retries := 0; retries < 5 && err != nil && strings.Contains(err.Error(), syscall.ENOSPC.Error()); retries++ {
			err = s.StartRouter(s.ctx)
		}
		must(s.T, err)
		for _, p := range s.Servers {
			p.Kill()
			s.on(strace, p, "fdatasync:error=EINTR:when=2+3", noSize)
			must(s.T, p.Start())
		}
		s.inSync()
		s.Servers[1].Kill()
		s.progress()
		s.start(1)
		s.inSync()
	})
}

// on has strace meddle with the system calls of a program's next lives.
func (s *story) on(strace string, p *testbed.Program, injections ...string) {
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
	must(s.T, os.WriteFile(script, []byte(text), 0o755))
	p.Binary = script
}
