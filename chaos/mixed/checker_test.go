package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func impair(nodes ...int) (h health) {
	for _, n := range nodes {
		h.impaired[n] = true
	}
	return h
}

// simulate runs a checker for 30 s, and returns the violation as text.
func simulate(step func(j *checker) health) string {
	j := newChecker()
	for j.now < 30*time.Second {
		j.advance(tick, step(j))
	}
	return fmt.Sprint(j.violation)
}

func TestLiveness(t *testing.T) {
	oneLinkLeft, noPair := health{broken: [routers]bool{true, true, false}}, impair(0)
	noPair.broken[0] = true
	for _, c := range []struct {
		name   string
		health health
		served []service
		want   string
	}{
		{"all is served", health{}, []service{pinging, reading, writing}, "<nil>"},
		{"silence", health{}, nil, "served PING"},
		{"one router is impaired", impair(1), nil, "served PING"},
		{"one link is left", oneLinkLeft, nil, "served PING"},
		{"two routers are impaired", impair(0, 2), nil, "<nil>"},
		{"the healthy routers do not reach each other", noPair, nil, "<nil>"},
		{"no reads with one server down", impair(3), []service{pinging, writing}, "served GET"},
		{"no reads with two servers down", impair(3, 5), []service{pinging}, "<nil>"},
		{"no writes", health{}, []service{pinging, reading}, "served MSET"},
		{"no writes with a full disk", health{fullDisk: true}, []service{pinging, reading}, "<nil>"},
	} {
		got := simulate(func(j *checker) health {
			for _, s := range c.served {
				j.recordServed(2, s)
			}
			return c.health
		})
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestEachChangeRestartsTheLimit(t *testing.T) {
	for every, want := range map[time.Duration]string{4 * time.Second: "<nil>", 6 * time.Second: "LIVENESS"} {
		if got := simulate(func(j *checker) health { return health{changes: int(j.now / every)} }); !strings.HasPrefix(got, want) {
			t.Errorf("a change every %v: got %q, want %q", every, got, want)
		}
	}
}

func TestProbeAccuracy(t *testing.T) {
	always := func(time.Duration) bool { return true }
	for _, c := range []struct {
		name, probe string
		served      []service // through another router
		fine        func(now time.Duration) bool
		want        string
	}{
		{"silence", "/healthz", nil, always, "PROBE"},
		{"status in silence", statusProbe, nil, always, "PROBE"},
		{"it notices in time", "/healthz", nil, func(now time.Duration) bool { return now < 4*time.Second }, "<nil>"},
		{"it notices late", "/healthz", nil, func(now time.Duration) bool { return now < 6*time.Second }, "PROBE"},
		{"healthy without servers", "/healthz", []service{pinging}, always, "<nil>"},
		{"ready without servers", "/readyz", []service{pinging}, always, "PROBE"},
		{"ready", "/readyz", []service{pinging, reading}, always, "<nil>"},
		{"a deposed leader", "/leads", []service{pinging, reading, writing}, always, "PROBE"},
		{"an isolated router", "/serving", []service{pinging, reading, writing}, always, "PROBE"},
	} {
		got := simulate(func(j *checker) health {
			for _, s := range c.served {
				j.recordServed(1, s)
			}
			j.recordProbe(probe{0, c.probe}, j.now, c.fine(j.now))
			return impair(0, 2) // probes must be accurate without a majority too
		})
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPlan(t *testing.T) {
	for _, kinds := range [][]kind{drawnKinds, {wipe}, {pause, wipe}} {
		plan, again, seen := newPlanner(7, kinds), newPlanner(7, kinds), map[kind]bool{}
		for i := range 500 {
			round := plan.nextRound()
			if len(round) == 0 || !reflect.DeepEqual(round, again.nextRound()) {
				t.Fatalf("round %d is empty, or differs for the same seed: %+v", i, round)
			}
			for n, f := range round {
				seen[f.kind] = true
				if !slices.Contains(kinds, f.kind) || f.kind == wipe && hasKind(round[:n], wipe) {
					t.Fatalf("round %d has a kind that was not asked for, or two wipes: %+v", i, round)
				}
				if len(f.targets) == 0 || f.lasts < 500*time.Millisecond || f.kind == pause && f.lasts > livenessLimit {
					t.Fatalf("round %d has %+v", i, f)
				}
			}
			if i == len(kinds)-1 && len(seen) < len(kinds) {
				t.Fatalf("the first rounds have only %v", seen)
			}
		}
	}
}
