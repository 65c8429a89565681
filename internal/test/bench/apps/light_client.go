//go:build linux

package apps

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/load"
)

// lightPause is the time between a reply and the next request on each connection of the light client.
const lightPause = 20 * time.Millisecond

// lightRequest is one kind of the light client's requests.
type lightRequest struct {
	name  string
	add   func(*load.Client)
	bytes int // of the value, only in a sweep of sizes
}

var lightRequests = []lightRequest{
	{name: "SET 100 B", add: AddSet},
	{name: "GET 10 kB", add: func(c *load.Client) { c.Add("GET", drawBelow("10kB:", count10kB(c.Keys))) }},
	{name: "GET 100 kB", add: func(c *load.Client) { c.Add("GET", drawBelow("100kB:", count100kB(c.Keys))) }},
	{name: "SET 100 kB", add: func(c *load.Client) { c.Add("SET", drawBelow("written:", count100kB(c.Keys)), Text(100_000)) }},
	{name: "MULTI", add: AddMulti(1, 1)},
}

var sharedKeyRequests = []lightRequest{
	{name: "GET shared", add: func(c *load.Client) { c.Add("GET", drawBelow("shared:", sharedKeys)) }},
	{name: "SET shared", add: func(c *load.Client) { c.Add("SET", drawBelow("shared:", sharedKeys), Text(pageBytes)) }},
}

// With 100,000 keys, the light client reads 100 MB of values, which exceed the router's record cache.
func count10kB(keys int) int  { return max(1, keys/20) }
func count100kB(keys int) int { return max(1, keys/200) }

func drawBelow(prefix string, count int) string { return formatName(prefix, rand.IntN(count)) }

// FillLightClient writes the values that the light client reads.
func FillLightClient(l *load.Loop) {
	fillStrings("10kB:", count10kB(l.Keys), func() string { return Text(10_000) })(l)
	fillStrings("100kB:", count100kB(l.Keys), func() string { return Text(100_000) })(l)
}

// LightOutcome holds the waits of one kind of the light client's requests. There is at least one.
type LightOutcome struct {
	Kind  string
	Bytes int // of the value, only in a sweep of sizes
	load.Outcome
}

// NeighbourOutcome is the result of Neighbour.Run.
type NeighbourOutcome struct {
	Light     []LightOutcome
	PerSecond float64 // operations of the heavy clients
	Errors    []error // one for each client that failed
}

// Run runs the neighbour and the light client. The heavy clients begin requests for p.For, and the light client
// until they have ended. Every request is awaited. A client that fails ends, and the others continue.
// p.Bandwidth applies only to the slow clients.
func (n Neighbour) Run(p load.Plan) NeighbourOutcome {
	requests := slices.Concat(lightRequests, n.extraRequests)
	if n.sweepsSizes {
		requests, p.For = listSweepRequests(), sweepStretch*p.For
	}
	r := &neighbourRun{plan: p, began: time.Now(), heavyEnded: make(chan struct{})}
	o := NeighbourOutcome{Light: make([]LightOutcome, len(requests))}
	var light, heavy sync.WaitGroup
	for i, request := range requests {
		light.Go(func() { o.Light[i] = r.runLightClient(request) })
	}
	heavy.Go(func() { o.PerSecond = r.runHeavyClients(n.heavy) })
	heavy.Go(func() { r.runHeavyClients(n.background) })
	time.Sleep(p.For)
	heavy.Wait()
	close(r.heavyEnded)
	light.Wait()
	o.Errors = r.errors
	return o
}

// neighbourRun is the state that the clients of one run share.
type neighbourRun struct {
	plan       load.Plan
	began      time.Time
	heavyEnded chan struct{}

	mu     sync.Mutex
	errors []error
}

// runClient runs one client, and records its failure.
func (r *neighbourRun) runClient(name string, slow bool, run func(*load.Client)) (failed bool) {
	p := r.plan
	if !slow {
		p.Bandwidth = 0
	}
	err := load.RunSolo(p, run)
	if err == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errors = append(r.errors, fmt.Errorf("%s: %w", name, err))
	return true
}

// runHeavyClients returns the group's operations per second, until the end of its last request.
func (r *neighbourRun) runHeavyClients(group heavyClients) float64 {
	var operations atomic.Int64
	var clients sync.WaitGroup
	for number := range group.count {
		repeat := func(c *load.Client) {
			if group.slow { // or all transfers would end in one burst
				time.Sleep(r.plan.For / 2 * time.Duration(number) / time.Duration(group.count))
			}
			for more := true; more; more = time.Since(r.began) < r.plan.For {
				n := group.add(c, number)
				c.Write()
				operations.Add(int64(n))
			}
		}
		clients.Go(func() { r.runClient("a heavy client", group.slow, repeat) })
	}
	clients.Wait()
	return float64(operations.Load()) / time.Since(r.began).Seconds()
}

// runLightClient repeats one kind of request. The wait for a request that fails counts too.
func (r *neighbourRun) runLightClient(request lightRequest) LightOutcome {
	var waits []time.Duration
	sent := time.Now()
	repeat := func(c *load.Client) {
		if request.bytes > 0 { // or all sizes would begin in one burst
			r.pause(request)
		}
		for more := true; more; more = r.pause(request) {
			request.add(c)
			sent = time.Now()
			c.Write()
			waits = append(waits, time.Since(sent))
		}
	}
	if failed := r.runClient(request.name, false, repeat); failed {
		waits = append(waits, time.Since(sent))
	}
	slices.Sort(waits)
	return LightOutcome{request.name, request.bytes, load.Outcome{Latencies: waits}}
}

// pause waits until a light request is due. It returns false as soon as the heavy clients have ended.
func (r *neighbourRun) pause(request lightRequest) bool {
	length := lightPause
	if request.bytes > 0 {
		length = SweepPause/2 + rand.N(SweepPause)
	}
	select {
	case <-time.After(length):
		return true
	case <-r.heavyEnded:
		return false
	}
}
