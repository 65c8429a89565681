package health

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
)

// parseLocations reads a list such as "zone/host /host zone/".
func parseLocations(text string) (list []placement.Location) {
	for word := range strings.FieldsSeq(text) {
		zone, host, _ := strings.Cut(word, "/")
		list = append(list, placement.Location{Zone: zone, Host: host})
	}
	return list
}

// newDomains describes a new store with two replicas, each on the server after the other.
func newDomains(servers, routers string) *Domains {
	d := &Domains{Routers: parseLocations(routers)}
	count := copy(d.Topology.At[:], parseLocations(servers))
	d.Topology.Servers = 1<<count - 1
	d.Target = placement.Target{Servers: d.Topology.Servers, Copies: 2}
	for p := range d.Holders {
		d.Holders[p] = 1<<(p%count) | 1<<((p+1)%count)
	}
	return d
}

func TestRiskyDomains(t *testing.T) {
	for _, c := range []struct{ servers, routers, want string }{
		{"/a /b /c", "/a /b /c", ""},
		{"/a /b /c", "/d", ""},
		{"/a /a /", "/a", ""},
		{"/a /b /c", "/ / /a", ""},
		{"x/a y/b z/c", "x/a y/b z/c", ""},
		{"x/a x/b x/c", "x/a x/b x/c", ""},
		{"/a /b /c /a", "/d", "Losing host a would lose 25 % of the keys"},
		{"x/a x/b x/c x/a", "x/d", "Losing host a would lose 25 % of the keys"},
		{"x/a x/b y/c y/d", "/e", "Losing zone x would lose 25 % of the keys; Losing zone y would lose 25 % of the keys"},
		{"x/a x/a y/b z/c", "/e", "Losing zone x would lose 25 % of the keys"},
		{"/a /a /a", "/a /a /a", "All servers run on one machine (no alert)"},
		{"/a /a /a", "/b", "All servers run on one machine"},
		{"x/a y/b z/c", "x/a y/b x/d", "Losing zone x would stop the store"},
		{"x/a y/b z/c", "/a /b x/d", "Losing zone x would stop the store"},
		{"/a /b /c", "x/a x/b y/c", "Losing zone x would stop the store"},
		{"x/a x/b x/c", "x/a x/b x/b", "Losing host b would stop the store"},
		{"x/a y/a z/a", "x/a x/a y/a", "All servers run on one machine (no alert); Losing zone x would stop the store"},
	} {
		var got []string
		for _, risk := range newDomains(c.servers, c.routers).FindRisks() {
			if risk.OnlyHost {
				risk.Say += " (no alert)"
			}
			got = append(got, risk.Say)
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("servers %s, routers %s: %q, want %q", c.servers, c.routers, got, c.want)
		}
	}
}

func TestRisksAreWarningsThatNameProcesses(t *testing.T) {
	r := Report{Verdict: Verdict{Level: Good}}
	r.AddRisks(newDomains("/a /b /c /a", "/a /b /a").FindRisks())
	require.Equal(t, r.Level, Good)
	require.Equal(t, r.Warnings[0].About, "It has all their replicas, on servers 0 and 3. Rebalancing spreads them once all servers are connected.")
	require.Equal(t, r.Warnings[1].About,
		"It has routers 0 and 2, which may be the only ones with the latest writes. Move one of them elsewhere. It also has servers 0 and 3.")
}

func TestRemediesOfRisks(t *testing.T) {
	for want, change := range map[string]func(*Domains){
		"That ends when the rebalancing is complete.": func(d *Domains) {
			d.Status, d.Target.Zones[0], d.Target.Zones[1] = placement.InProgress, 1, 1
		},
		"because server 2 is too small.": func(d *Domains) { d.Status, d.TooSmall = placement.InProgress, "server 2 is too small" },
		"Rebalancing was stopped.":       func(d *Domains) { d.Status = placement.Stopped },
		"--duplication 1":                func(d *Domains) { d.Target.Copies = 1 },
		"Run a server on another host":   func(d *Domains) { d.Topology.At[2].Host = "a" },
		"the same zone.":                 func(d *Domains) { d.Topology.At[0].Zone, d.Topology.At[1].Zone = "x", "y" },
	} {
		d := newDomains("/a /a /b", "/c")
		change(d)
		if got := d.FindRisks()[0].About; !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

// newOutage returns the facts of a store in which the servers of a bit set have been down for some minutes.
func newOutage(d *Domains, down uint64, minutes int64) *Facts {
	f := &Facts{Domains: d, Now: minutes * 60_000, Resizing: status.Resizing{Target: d.Target}}
	for n := range d.Target.All() {
		s := status.ServerStatus{Number: n, State: status.InSync}
		if down>>n&1 == 1 {
			s.State = status.Away
		}
		f.Servers = append(f.Servers, s)
	}
	return f
}

func TestZoneIsDown(t *testing.T) {
	for _, c := range []struct {
		servers, routers  string
		down, routersAway uint64
		want              bool
	}{
		{"x/ y/ x/ z/", "y/", 0b101, 0, true},
		{"x/ y/ x/ z/", "y/", 0b001, 0, false},
		{"x/ y/ x/ z/", "x/", 0b101, 0, false},
		{"x/ y/ z/", "/ y/ z/", 0b001, 0b001, true},
		{"x/ y/ z/", "y/", 0b001, 0, false},
	} {
		f := newOutage(newDomains(c.servers, c.routers), c.down, 1)
		f.RoutersAway = c.routersAway
		problems := Evaluate(f).Problems
		if got := len(problems) > 1 && problems[1].Say == "Zone x is down"; got != c.want {
			t.Errorf("%+v: %+v", c, problems)
		}
	}
}

func TestLongOutageNamesTheCommand(t *testing.T) {
	d := newDomains("/a /b /c /d", "/e")
	expectEnd := func(f *Facts, want string) {
		t.Helper()
		problems := Evaluate(f).Problems
		if got := problems[len(problems)-1].About; !strings.HasSuffix(got, want) {
			t.Errorf("%q does not end with %q", got, want)
		}
	}
	expectEnd(newOutage(d, 0b1000, 9), "down for 9 minutes.")
	expectEnd(newOutage(d, 0b1000, 10), `If server 3 is gone for good, restore the missing replicas with "dsctl resize --without 3".`)
	expectEnd(newOutage(d, 0b1010, 10), `"dsctl resize --without 1,3".`)
	expectEnd(newOutage(newDomains("/a /b", "/e"), 0b10, 10), "start it elsewhere with an empty data directory, which the store then fills.")

	leaving := newOutage(d, 0b1000, 10)
	leaving.Resizing.Target.Servers = 0b0111
	expectEnd(leaving, "down for 10 minutes.")
	unreadable := newOutage(d, 0b1100, 10)
	unreadable.Ready.Unreadable = 256
	expectEnd(unreadable, "10 minutes ago.")
}
