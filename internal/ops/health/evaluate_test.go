package health

import (
	"errors"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

func TestEvaluate(t *testing.T) {
	const now = 1_800_000_000_000
	for want, modify := range map[string]func(*Facts){
		"good: All replicas are in sync. Last verified 2 seconds ago.": func(*Facts) {},
		"healing: Verifying replicas. Every key can be read and written.": func(f *Facts) {
			f.Copies = status.Convergence{}
		},
		"healing: Server 2 is catching up. Missed writes are being replayed: 12,345 keys remain.": func(f *Facts) {
			f.Servers[2].State, f.Copies = status.Behind, status.Convergence{Owed: 12345}
		},
		"needy: Server 1 is down. Reads and writes continue. 7 keys are pending replication. Start it: it has been down for 4 minutes.": func(f *Facts) {
			f.Servers[1] = status.ServerStatus{Number: 1, Since: now - 250_000}
			f.Servers[2].Slow, f.Copies = true, status.Convergence{Owed: 7}
		},
		"needy: Servers 0, 1 are down. Reads and writes continue. 5 partition replicas need a full resync. Start them: the first went down 9 seconds ago.": func(f *Facts) {
			f.Servers[0], f.Servers[1] = status.ServerStatus{Since: now - 9000}, status.ServerStatus{Number: 1, Since: now}
			f.Copies = status.Convergence{Dirty: 5}
		},
		"healing: Server 2 is catching up. 1 key is pending replication, and 1 partition replica needs a full resync.": func(f *Facts) {
			f.Servers[2].State, f.Copies = status.Behind, status.Convergence{Owed: 1, Dirty: 1}
		},
		"needy: Router 2 is down. Reads and writes continue, unless": func(f *Facts) { f.RoutersAway = 1 << 2 },
		"healing: Router 0 is catching up.":                          func(f *Facts) { f.RoutersBehind = 1 << 0 },
		"needy: Servers 0, 2 are nearly full. Delete keys": func(f *Facts) {
			f.Servers[0].Disk, f.Servers[2].Room = 950, wire.CapacityLow
		},
		"needy: Server 0 is slow. Commands do not wait for it.": func(f *Facts) { f.Servers[0].Slow, f.Servers[0].State = true, status.Behind },
		"failing: Reads of 34 % of the keys fail. Start servers 0, 1.": func(f *Facts) {
			f.Ready = coord.Readiness{Unreadable: 341, Missing: 3}
		},
		"failing: Commands on 50 % of the keys wait. Servers 1 do not respond": func(f *Facts) {
			f.Ready = coord.Readiness{Stalled: 512, Unresponsive: 2}
		},
		"failing: Writes wait. The router's journal": func(f *Facts) { f.Ready.JournalHangs = true },
		"failing: Writes of 100 % of the keys fail. The disk of server 0 is full; delete keys": func(f *Facts) {
			f.Ready = coord.Readiness{Unwritable: 1024, Full: "the disk of server 0 is full"}
		},
		"failing: Clients get errors. Adoption: the recovered state is being written": func(f *Facts) { f.Standing = sessions.FencingState{Collecting: true} },
		"failing: Clients get errors. The disk is dead.":                              func(f *Facts) { f.Fault = errors.New("the disk is dead") },
		"healing: The store is starting. It reads.":                                   func(f *Facts) { f.Fault, f.Starting = errors.New("it reads"), true },
	} {
		f := &Facts{Now: now, Copies: status.Convergence{Converged: true, ProvedAt: now - 2000}}
		for n := range 3 {
			f.Servers = append(f.Servers, status.ServerStatus{Number: placement.Server(n), State: status.InSync})
		}
		modify(f)
		a := Evaluate(f)
		if got := string(a.Level) + ": " + a.Say + ". " + a.About; !strings.HasPrefix(got, want) {
			t.Errorf("%s\nwant %s", got, want)
		}
		if serves := a.Level == Good || a.Level == Needy || a.Level == Healing && !f.Starting; serves != (a.Unready == nil) || a.Unhealthy != nil && a.Unready == nil {
			t.Errorf("%s, but healthy %v, ready %v", want, a.Unhealthy, a.Unready)
		}
	}
}

func TestFormatting(t *testing.T) {
	for n, want := range map[int64]string{0: "0 seconds", 1: "1 second", 119: "119 seconds", 120: "2 minutes", 7199: "119 minutes", 7200: "2 hours", 41 * 86400: "41 days"} {
		if got := Span(n); got != want {
			t.Errorf("%d is %s", n, got)
		}
	}
	for n, want := range map[int64]string{0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567", -123456: "-123,456"} {
		if got := Grouped(n); got != want {
			t.Errorf("%d is %s", n, got)
		}
	}
}

func TestRebalancingIsReported(t *testing.T) {
	for say, r := range map[string]status.Resizing{
		"Rebalancing is in progress": {Left: 5},
		"Rebalancing is blocked":     {Left: 5, Waits: "server 3 is too small"},
		"Server 3 is catching up":    {Left: 5, Stopped: true},
	} {
		if a := Evaluate(&Facts{Resizing: r, Servers: []status.ServerStatus{{Number: 3, State: status.Behind}}}); a.Say != say {
			t.Errorf("%+v: %+v", r, a)
		}
	}
}
