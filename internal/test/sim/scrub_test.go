package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// scrub executes the scenario command "scrub".
func (s *scenario) scrub() string {
	if !s.w.Router.Up() {
		s.t.Fatal("the router is down")
	}
	others := s.w.Router.OnReply
	defer func() { s.w.Router.OnReply = others }()
	s.w.Router.OnReply = func(r step.Reply, body []byte) {
		if r.Tag != 0 {
			others(r, body)
		}
	}
	s.w.Router.StartScrub(0)
	s.w.Settle()
	progress := s.w.Router.Scrub()
	if progress.Running {
		return fmt.Sprintf("%d of %d copies verified: %s\n", progress.Verified, progress.Copies, progress.Waits)
	}
	last := progress.Last
	return fmt.Sprintf("%d values verified, %d repaired, %d not repaired\n", last.Values, last.Repaired, last.Unrepaired)
}

// drop executes the scenario command "drop".
func (s *scenario) drop(word string, server int64) string {
	if !s.w.Router.Up() || server >= int64(len(s.w.Servers)) {
		s.t.Fatal("the router is down, or the world has no such server")
	}
	p := kv.HashKey(0, s.key(word, 0)).Partition()
	s.w.Router.Move(placement.Change{Partition: p, Server: placement.Server(server), Leaves: true})
	s.w.Pass(200)
	return fmt.Sprintf("copies on servers %v\n", s.w.Holders(p))
}

func filledKey(i int) []byte { return fmt.Appendf(nil, "key:%06d", i) }

// corrupt flips a bit of a key's value in one of its replicas.
func (s *harness) corrupt(key []byte, copy int) {
	s.Servers[s.Holders(kv.HashKey(0, key).Partition())[copy]].store.Corrupt(0, key)
}

// passUntil advances the time until the condition holds, and returns how many milliseconds that took.
func (s *harness) passUntil(description string, holds func() bool) (millis int) {
	s.t.Helper()
	for ; !holds(); millis += 100 {
		if s.Pass(100); millis > 120_000 {
			s.t.Fatalf("timed out waiting until %s; scrub: %+v", description, s.Router.Scrub())
		}
	}
	return millis
}

// Whichever replica is dropped, the intact one is read first. A key without an intact replica blocks only
// its own partition, and only until it is overwritten.
func TestLoweringTheDuplicationKeepsIntactValues(t *testing.T) {
	t.Parallel()
	const keys = 200
	s := newFilledStore(t, keys)
	for i := range keys {
		s.corrupt(filledKey(i), i%2)
	}
	s.corrupt(filledKey(0), 1)
	s.resize(resizeTo(3, 1))
	s.passUntil("one copy is left to drop", func() bool { return s.resize(status.Resize{}).Left == 1 })
	s.Pass(12_000)
	if now := s.resize(status.Resize{}); now.Left != 1 || !strings.Contains(now.Waits, "corrupt values") {
		t.Fatalf("with both copies of a key corrupt: %+v", now)
	}
	s.runCommand(command.Set, string(filledKey(0)), make([]byte, 90), command.Args{})
	s.completeResize(resizeTo(3, 1))
	if n := s.missingKeys(keys); n > 0 {
		t.Errorf("%d keys are lost", n)
	}
}

// A resize that is stopped during a verification drops nothing afterwards.
func TestStopCancelsTheVerification(t *testing.T) {
	t.Parallel()
	s := newFilledStore(t, 3000)
	for _, srv := range s.Servers {
		srv.Disk.ReadMillis = 60_000
	}
	s.resize(resizeTo(3, 1))
	s.Pass(1000)
	before := s.resize(status.Resize{Action: status.ResizeStop})
	for _, srv := range s.Servers {
		srv.Disk.ReadMillis = 0
	}
	s.Pass(1000)
	if after := s.resize(status.Resize{}); after.Left != before.Left || s.Router.Moves() {
		t.Errorf("stopped at %+v, then %+v", before, after)
	}
}

// A scheduled pass keeps to its rate, continues after a restart of the router, and is not repeated before its
// interval is over.
func TestScheduledScrub(t *testing.T) {
	t.Parallel()
	const keys, interval = 500, 30_000
	s := newFilledStore(t, keys)
	s.corrupt(filledKey(7), 1)
	restart := func() {
		s.Router.Kill()
		must(s.Router.Start())
		s.Settle()
	}
	s.Config.ScrubMillis, s.Config.ScrubRate = interval, 100*4096 // 100 small reads a second
	restart()
	s.passUntil("a pass starts", func() bool { return s.Router.Scrub().Running })
	s.Pass(12_000)
	if done := s.Router.Scrub().Verified; done < 900 || done > 1210 {
		t.Fatalf("%d copies were verified in 12 s at 100 reads a second", done)
	}
	restart()
	if now := s.Router.Scrub(); !now.Running || now.Verified < 750 {
		t.Fatalf("after a restart: %+v", now)
	}
	s.passUntil("the pass ends", func() bool { return !s.Router.Scrub().Running })
	s.Pass(100)
	restart()
	if last := s.Router.Scrub().Last; last.Number != 1 || last.Values != 2*keys || last.Finished == 0 {
		t.Fatalf("the last pass: %+v", last)
	}
	for _, srv := range s.Servers {
		if srv.IsCorrupt(0, filledKey(7)) {
			t.Errorf("server %d still has the corrupt value", srv.number)
		}
	}
	if took := s.passUntil("the next pass starts", func() bool { return s.Router.Scrub().Running }); took < interval-1000 {
		t.Errorf("the next pass started after %d ms", took)
	}
}
