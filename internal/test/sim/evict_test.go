package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runCommand runs a command on one key, and reports whether it found the key.
func (s *harness) runCommand(do *command.Command, key string, value []byte, a command.Args) bool {
	s.tag++
	s.Router.Step(step.Input{
		Kind: step.InRequest, Op: step.OpCommand, Cmd: do, Conn: 1, Tag: s.tag, Key: []byte(key), Args: command.Args{Value: value, Flags: a.Flags, N: a.N},
	})
	s.Settle()
	return s.answers[s.tag] != "nil"
}

func (s *harness) storedBytes() int64 { return int64(s.Router.effects.Stored.Bytes) }

// TestEviction checks that each policy keeps the store at its limit under writes, also while a server is
// down, and that the replicas converge.
func TestEviction(t *testing.T) {
	const limit = 100_000
	value := make([]byte, 990)
	for _, policy := range wire.Policies() {
		name := policy.String()
		if policy == wire.NoEviction {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newHarness(t, nil)
			s.Limit = step.Limit{Bytes: limit, Policy: policy, Samples: 5}
			for i := range 500 {
				switch i {
				case 150:
					s.Servers[1].Kill()
				case 350:
					require.NoError(t, s.Servers[1].Start())
				}
				s.runCommand(command.Set, fmt.Sprintf("key:%06d", i), value, command.Args{Flags: command.PX, N: 1e6 + int64(i)})
				if i%10 == 0 {
					s.Pass(step.TickInterval)
				}
				if held := s.storedBytes(); held > limit+limit/10 || i > 200 && held < limit*3/4 {
					t.Fatalf("after %d writes the store holds %d bytes, the limit is %d", i+1, held, limit)
				}
			}
			s.Pass(1000)
			s.Router.Step(step.Input{Kind: step.InSweep})
			s.Pass(1000)
			if c := s.Router.Convergence(); !c.Converged {
				t.Errorf("the copies are not equal: %+v", c)
			}
			if held := s.storedBytes(); held > limit {
				t.Errorf("the store holds %d bytes at last", held)
			}
		})
	}
}

// TestExpiredKeysFreeMemory checks that, with each policy, expired keys are removed within a second, and
// before any live key.
func TestExpiredKeysFreeMemory(t *testing.T) {
	const limit = 100_000
	value := make([]byte, 990)
	for _, policy := range wire.Policies() {
		name := policy.String()
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newHarness(t, nil)
			s.Limit = step.Limit{Bytes: limit, Policy: policy, Samples: 5}
			for i := range 99 {
				s.runCommand(command.Set, fmt.Sprintf("old:%06d", i), value, command.Args{Flags: command.PX, N: 2000})
			}
			s.Pass(3000)
			for i := range 60 {
				s.runCommand(command.Set, fmt.Sprintf("new:%06d", i), value, command.Args{Flags: command.PX, N: 1e6})
			}
			s.Pass(1000)
			if held := s.storedBytes(); held > limit {
				t.Errorf("the store is full: it holds %d bytes", held)
			}
			for i := range 60 {
				if !s.runCommand(command.Get, fmt.Sprintf("new:%06d", i), nil, command.Args{}) {
					t.Fatalf("new:%06d is gone, and expired keys could have made room", i)
				}
			}
		})
	}
}

// TestEvictionAmidWrites checks that the store stays at its limit under continuous writes.
func TestEvictionAmidWrites(t *testing.T) {
	const limit, writers, writes = 100_000, 4, 3000
	s := newHarness(t, nil)
	s.Limit = step.Limit{Bytes: limit, Policy: wire.Random, Samples: 5}
	sent, peak := 0, int64(0)
	write := func() {
		if sent++; sent <= writes {
			s.Router.queue = append(s.Router.queue, step.Input{
				Kind: step.InRequest, Cmd: command.Set, Conn: 1, Tag: uint64(sent), Key: fmt.Appendf(nil, "key:%06d", sent), Args: command.Args{Value: make([]byte, 90)},
			})
		}
	}
	s.Router.OnReply = func(step.Reply, []byte) {
		peak = max(peak, s.storedBytes())
		write()
	}
	for range writers {
		write()
	}
	s.Settle()
	if peak > limit+limit/10 {
		t.Errorf("the store held %d bytes, the limit is %d", peak, limit)
	}
}

// TestEvictionKeepsHotKeys checks that LRU and LFU have a better hit rate than random eviction.
func TestEvictionKeepsHotKeys(t *testing.T) {
	value := make([]byte, 90)
	hits := func(policy wire.Policy) (hits int) {
		s := newHarness(t, nil)
		s.Limit = step.Limit{Bytes: 20_000, Policy: policy, Samples: 5} // 200 keys
		rng := rand.New(rand.NewPCG(1, 2))
		for i := range 5000 {
			key := fmt.Sprintf("key:%06d", rng.IntN(100))
			if i%3 == 0 {
				key = fmt.Sprintf("key:%06d", 100+rng.IntN(1000))
			}
			found := s.runCommand(command.Get, key, nil, command.Args{})
			if !found {
				s.runCommand(command.Set, key, value, command.Args{})
			}
			if i >= 1000 && found {
				hits++
			}
		}
		return hits
	}
	random := hits(wire.Random)
	for _, policy := range []wire.Policy{wire.LRU, wire.LFU} {
		if n := hits(policy); n < random*21/20 {
			t.Errorf("%v finds %d of 4000 keys, %v %d", policy, n, wire.Random, random)
		}
	}
}

// TestAccessTracking checks OBJECT IDLETIME and OBJECT FREQ. Neither they nor commands that read only a
// key's metadata count as an access.
func TestAccessTracking(t *testing.T) {
	s := newHarness(t, nil)
	run := func(do *command.Command) string {
		s.runCommand(do, "key", []byte("value"), command.Args{})
		return s.answers[s.tag]
	}
	run(command.Set)
	s.Pass(3000)
	for _, peek := range []*command.Command{command.TTL, command.Type, command.Exists, command.Encoding, command.Watch} {
		if run(peek); run(command.IdleTime) != "3" {
			t.Errorf("after %s the key was not used for %s seconds, want 3", peek.Name, run(command.IdleTime))
		}
	}
	for _, use := range []*command.Command{command.Touch, command.Get, command.Append} {
		if run(use); run(command.IdleTime) != "0" {
			t.Errorf("after %s the key was not used for %s seconds", use.Name, run(command.IdleTime))
		}
		s.Pass(1000)
	}
	if text := run(command.Frequency); !strings.HasPrefix(text, "ERR An LFU maxmemory policy is not selected") {
		t.Errorf("without a policy that needs it: %s", text)
	}
	s.Limit.Policy = wire.LFU
	before := run(command.Frequency)
	for range 100 {
		run(command.Get)
	}
	if after := run(command.Frequency); before != "5" || after != "105" {
		t.Errorf("used %s often, after 100 reads %s", before, after)
	}
	if text := run(command.IdleTime); !strings.HasPrefix(text, "ERR An LFU maxmemory policy is selected") {
		t.Errorf("with such a policy: %s", text)
	}
}

// TestEvictionOfVolatileKeys checks that keys without an expiry stay, and that the store refuses writes
// when only such keys are left.
func TestEvictionOfVolatileKeys(t *testing.T) {
	s := newHarness(t, nil)
	s.Limit = step.Limit{Bytes: 10_000, Policy: wire.OnlyVolatile | wire.LRU, Samples: 5}
	value := make([]byte, 90)
	for i := range 60 {
		s.runCommand(command.Set, fmt.Sprintf("stays%d", i), value, command.Args{})
		s.runCommand(command.Set, fmt.Sprintf("goes%d", i), value, command.Args{Flags: command.PX, N: 1e6})
	}
	s.Pass(1000)
	for i := range 60 {
		if !s.runCommand(command.Get, fmt.Sprintf("stays%d", i), nil, command.Args{}) {
			t.Errorf("stays%d is gone", i)
		}
	}
	if s.Limit.Refuses(&s.Router.effects.Stored) {
		t.Error("the store refuses writes although there are keys that can go")
	}
	for i := range 60 {
		s.runCommand(command.Set, fmt.Sprintf("stays%d", 60+i), value, command.Args{})
	}
	s.Pass(1000)
	if held := s.Router.effects.Stored; !s.Limit.Refuses(&held) || held.Expires > 0 {
		t.Errorf("the store holds %+v, and would take more", held)
	}
}
