package integration

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// leaderKills is how often the leader is killed, unless -for says for how long.
	leaderKills = 4
	// betweenKills is the time between two of them with -for.
	betweenKills = 15 * time.Second
	// longestGap is for how long nobody may be served, on a machine that other tests use too.
	longestGap = 10 * time.Second
)

// beginGroup starts a store with three routers, beside other tests.
func beginGroup(t *testing.T) *testbed.Processes {
	t.Helper()
	t.Parallel()
	store, err := testbed.NewGroup(binaries, t.TempDir(), timings...)
	must(t, err)
	must(t, store.Start(context.Background()))
	return store
}

// ofGroup is tell with three routers. It is told once.
func ofGroup(t *testing.T, break_ func(s *story)) {
	t.Helper()
	onceOn(t, beginGroup(t), func(s *story) {
		break_(s)
		s.stopLoad()
		gaps := check.Liveness{}.Gaps(s.recorder.Operations())
		s.Logf("nobody was served for, at most: %v", gaps)
		if gaps[0] > longestGap {
			t.Errorf("nobody was served for %v", gaps[0])
		}
	})
}

// leader waits for a router that leads.
func (s *story) leader() (p *testbed.Program) {
	s.Helper()
	s.until("a router leads", func(context.Context) (bool, string) {
		p = s.Leader()
		return p != nil, "none does"
	})
	return p
}

// inEachWay cuts a leader off again and again, as -for says: it is not heard and does not hear, or one of
// the two.
func inEachWay(cut func(sent, received bool)) {
	for end := time.Now().Add(*duration); ; {
		cut(true, true)
		cut(true, false)
		cut(false, true)
		if !time.Now().Before(end) {
			return
		}
	}
}

func TestLeaderKilled(t *testing.T) {
	ofGroup(t, func(s *story) {
		end := time.Now().Add(*duration)
		for n := 0; n < leaderKills || time.Now().Before(end); n++ {
			p := s.leader()
			p.Kill()
			s.progress()
			must(s.T, p.Start())
			s.says(p, "this router follows")
			if *duration > 0 {
				<-time.After(betweenKills)
			}
		}
	})
}

// A leader that was frozen comes back and believes for a moment that it leads. Nobody is told anything old.
func TestLeaderFrozen(t *testing.T) {
	ofGroup(t, func(s *story) {
		for n, end := 0, time.Now().Add(*duration); n < 3 || time.Now().Before(end); n++ {
			p := s.leader()
			must(s.T, p.Signal(syscall.SIGSTOP))
			s.until("another router leads", func(context.Context) (bool, string) {
				next := s.Leader()
				return next != nil && next != p, "none does"
			})
			s.progress()
			mark := p.Mark()
			must(s.T, p.Signal(syscall.SIGCONT))
			s.saysAfter(p, mark, "this router follows")
			s.progress()
		}
	})
}

// A leader that the other routers don't hear, or that does not hear them, still has its servers and
// clients. It answers nobody, and another one leads.
func TestLeaderCutOff(t *testing.T) {
	ofGroup(t, func(s *story) {
		inEachWay(func(sent, received bool) {
			p := s.leader()
			mark := p.Mark()
			s.CutOff(p, sent, received)
			s.saysAfter(p, mark, "this router leads no more")
			s.progress()
			s.CutOff(p, false, false)
			s.saysAfter(p, mark, "this router follows")
			s.progress()
		})
	})
}

// A leader that its servers don't hear, or that does not hear them, gives the lead to a router that they
// reach.
func TestLeaderWithoutServers(t *testing.T) {
	ofGroup(t, func(s *story) {
		must(s.T, s.client.Set(s.ctx, "settled", "before", 0).Err())
		must(s.T, testbed.Converged(s.ctx, s.client, time.Now(), converges)) // so the journal does not have it
		inEachWay(func(sent, received bool) {
			p := s.leader()
			s.LeaveServers(p, sent, received)
			began := time.Now()
			s.until("another router leads, and reads", func(ctx context.Context) (bool, string) {
				next := s.Leader()
				err := s.client.Get(ctx, "settled").Err()
				return err == nil && next != nil && next != p, fmt.Sprint(err)
			})
			gap := time.Since(began)
			if s.Logf("values were not read for %v", gap); gap > longestGap {
				s.Errorf("nothing was read for %v", gap)
			}
			s.LeaveServers(p, false, false)
			s.progress()
		})
	})
}

// All six programs restart, one after the other, as the manual says. Then an operator moves the lead. Clients
// of libraries that try again get no error, and count nothing twice.
func TestRollingRestart(t *testing.T) {
	store := beginGroup(t)
	defer store.Close()
	s := &story{T: t, Processes: store, ctx: t.Context(), recorder: history.NewRecorder(), client: load.Client(store.Clients(), 0)}
	defer s.client.Close()
	defer s.explain()
	s.inSync()
	ctx, cancel := context.WithCancel(s.ctx)
	o := load.Options{Address: s.Clients(), Seed: 1, Workers: 8, Rate: 40, HotKeys: 20, Databases: 2, MaxValue: 1024, Patient: true}
	ended := make(chan error, 1)
	go func() { ended <- load.Run(ctx, o, s.recorder) }()
	python := s.counters()
	for end := time.Now().Add(*duration); ; {
		for _, p := range slices.Concat(s.Servers, s.Routers) {
			s.dsctl("may-stop", p.Name, "--wait")
			must(t, p.Stop())
			must(t, p.Start())
		}
		for n := range s.Routers {
			s.dsctl("may-stop", "router-0", "--wait") // all are there
			s.dsctl("routers", "lead", strconv.Itoa(n))
			s.until("it leads", func(context.Context) (bool, string) { return s.Leader() == s.Routers[n], "another one does" })
			s.progress()
		}
		if !time.Now().Before(end) {
			break
		}
	}
	cancel()
	must(t, <-ended)
	inGo, inPython := check.Liveness{}.Gaps(s.recorder.Operations())[0], python()
	t.Logf("clients in Go were not served for %v, those in Python for %v", inGo, inPython)
	if max(inGo, inPython) > longestGap {
		t.Error("that is too long")
	}
	if faults := s.recorder.Faults(); len(faults) > 0 {
		t.Errorf("clients got %v", faults)
	}
}

// dsctl runs that program.
func (s *story) dsctl(args ...string) {
	s.Helper()
	command := append([]string{"--timeout", patience.String(), "--addr", strings.Split(s.Clients(), ",")[0]}, args...)
	if out, err := exec.CommandContext(s.ctx, binaries.Dsctl, command...).CombinedOutput(); err != nil {
		s.Fatalf("dsctl %v: %v: %s", args, err, out)
	}
}

// counters starts clients in Python. What it gives ends them, demands that each was right, and says for how
// long none was answered.
func (s *story) counters() (end func() time.Duration) {
	s.Helper()
	cmd := exec.CommandContext(s.ctx, "/usr/bin/python3", "testdata/counters.py", s.Clients())
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	in, err := cmd.StdinPipe()
	must(s.T, err)
	must(s.T, cmd.Start())
	return func() time.Duration {
		must(s.T, in.Close())
		must(s.T, cmd.Wait())
		gap, err := time.ParseDuration(strings.TrimSpace(out.String()))
		if err != nil {
			s.Errorf("clients in Python: %s", &out)
		}
		return gap
	}
}
