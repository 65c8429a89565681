package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// hiccupLength leaves a moment to end a hiccup within the limit.
	hiccupLength = testbed.MaxHiccup - testbed.MaxHiccup/60
	// hiccupStagger is the time between the first and the last beginning in a staggered hiccup.
	hiccupStagger = hiccupLength / 2
	// hiccupAftermath is how long the clients go on, so that they meet an election that a hiccup has started.
	hiccupAftermath = hiccupLength / 3
	// maxHiccupAttempts bounds the repeats of a hiccup that the machine has spoiled.
	maxHiccupAttempts = 5
)

// go test -count=1 -v -run Hiccups ./internal/test/integration [-full -timeout 30m]

// TestHiccups checks that a pause or disk stall of 3 s causes no error reply and no broken connection, with the
// default settings. It runs alone, because the load of other tests would prolong the hiccups. Its own stores
// mostly wait, so they run at once, whatever -parallel says.
//
//test:timing
func TestHiccups(t *testing.T) {
	var stores sync.WaitGroup
	layouts := [][]int{selectLayouts(3, 0, 1), selectLayouts(1, 0, 3), selectLayouts(0, 1, 3)} // by fault
	for i, fault := range hiccupFaults {
		for _, routers := range layouts[i] {
			stores.Go(func() {
				t.Run(layoutNames[routers]+fault.name, func(t *testing.T) { checkHiccups(t, routers, fault) })
			})
		}
	}
	stores.Wait()
}

// hiccupFault makes a process hang until heal is called.
type hiccupFault struct {
	name   string
	onDisk bool
	begin  func(context.Context, *testbed.Program) (heal func(), err error)
}

var hiccupFaults = []hiccupFault{
	{name: "Paused", begin: pauseProcess},
	{name: "SyncsStalled", onDisk: true, begin: stallSyncs},
	{name: "VolumeFrozen", onDisk: true, begin: testbed.FreezeVolume},
}

func pauseProcess(_ context.Context, p *testbed.Program) (heal func(), err error) {
	return func() { _ = p.Signal(syscall.SIGCONT) }, p.Signal(syscall.SIGSTOP)
}

func stallSyncs(ctx context.Context, p *testbed.Program) (heal func(), err error) {
	return testbed.DelaySyncs(ctx, p.Pid(), waitTimeout)
}

// hiccupOrder says when the processes of a hiccup begin to hang.
type hiccupOrder string

const (
	atOnce       hiccupOrder = "AtOnce"
	routersFirst hiccupOrder = "RoutersFirst" // staggered: the leader, the followers, the servers
	serversFirst hiccupOrder = "ServersFirst" // the reverse
)

// hiccup is a set of processes, up to symmetry: any two of three servers hold both replicas of some keys. The
// only router counts as the leader, and so does the one process.
type hiccup struct {
	leaders, followers, servers int
	order                       hiccupOrder
}

func (h hiccup) size() int { return h.leaders + h.followers + h.servers }

func (h hiccup) String() string {
	return fmt.Sprintf("Leaders%d-Followers%d-Servers%d-%s", h.leaders, h.followers, h.servers, h.order)
}

// listHiccups returns the leader, both replicas of some keys, and everything. With -full it returns every set in
// every order.
func listHiccups(followers, servers int) (list []hiccup) {
	if !*full {
		list = []hiccup{{leaders: 1, order: atOnce}}
		if servers > 0 {
			list = append(list, hiccup{servers: testbed.Replicas, order: atOnce}, hiccup{1, followers, servers, atOnce})
		}
		return list
	}
	for _, order := range []hiccupOrder{atOnce, routersFirst, serversFirst} {
		for l := range 2 {
			for f := range followers + 1 {
				for s := range servers + 1 {
					if h := (hiccup{l, f, s, order}); h.size() > 1 || h.size() == 1 && order == atOnce {
						list = append(list, h)
					}
				}
			}
		}
	}
	return list
}

// hiccupStore is a store with the default settings, which suffers one kind of fault.
type hiccupStore struct {
	*testbed.Processes
	fault    hiccupFault
	attempts int // so far; each has its own keys
}

// checkHiccups runs all hiccups on one store. No routers means the one process.
func checkHiccups(t *testing.T, routers int, fault hiccupFault) {
	if fault.onDisk {
		difftest.Need(t, "strace", "strace")
		if err := testbed.CheckCanStallDisks(); err != nil {
			t.Skip("skipped: ", err)
		}
	}
	s := &hiccupStore{fault: fault}
	if routers == 0 {
		process := defineOneProcess(t, binaries, t.TempDir())
		s.Processes = &testbed.Processes{Routers: []*testbed.Program{process}}
		require.NoError(t, process.Start())
	} else {
		s.Processes = defineStore(t, testbed.Config{Routers: routers}).Processes
		require.NoError(t, s.Start(t.Context()))
	}
	s.awaitServing(t)
	require.NoError(t, fillForHiccups(t.Context(), s.addresses()[0]))
	repeat(t, 1, func() {
		for _, h := range listHiccups(len(s.Routers)-1, len(s.Servers)) {
			t.Run(h.String(), func(t *testing.T) { s.checkHiccup(t, h) })
		}
	})
	require.NoError(t, s.CheckRunning())
}

func (s *hiccupStore) addresses() (list []string) {
	for _, p := range s.Routers {
		list = append(list, p.Flag("--clients"))
	}
	return list
}

// awaitServing waits until each router serves, and all servers have caught up. It does not wait for a server
// that repeated hiccups have marked as slow, which stays behind for a long time.
func (s *hiccupStore) awaitServing(t *testing.T) {
	for _, address := range s.addresses() {
		db := load.Client(address, 0)
		defer db.Close()
		hasCaughtUp := func(ctx context.Context) (bool, string) {
			servers, err := testbed.QueryServers(ctx, db)
			return err == nil && !slices.ContainsFunc(servers, isLagging), fmt.Sprintf("%+v, %v", servers, err)
		}
		require.NoError(t, testbed.Until(t.Context(), waitTimeout, address+" serves", hasCaughtUp))
	}
}

func isLagging(s client.Server) bool {
	return s.State == client.Away || s.State == client.Behind && !s.Slow
}

// checkHiccup judges one hiccup. It repeats one that a busy machine has prolonged, if that has caused failures.
func (s *hiccupStore) checkHiccup(t *testing.T, h hiccup) {
	for range maxHiccupAttempts {
		s.attempts++
		victims := s.selectVictims(t, h)
		clients := startHiccupLoad(t.Context(), s.addresses(), fmt.Sprint(s.attempts, ":"))
		lasted, err := s.inject(t.Context(), victims, h.order)
		load.Sleep(t.Context(), hiccupAftermath)
		longestWait, failures := clients.stop()
		require.NoError(t, err)
		t.Logf("the hiccup lasted %.3f s, and the longest round %.3f s", lasted.Seconds(), longestWait.Seconds())
		hadNoEffect := h.size() == len(s.Programs()) && longestWait < hiccupLength/3
		switch {
		case len(failures) == 0 && hadNoEffect:
			t.Log("repeating: the whole store should have made a client wait")
		case len(failures) == 0:
			require.NoError(t, clients.checkCounters(t.Context()))
			return
		case lasted > testbed.MaxHiccup:
			t.Logf("repeating: the hiccup was too long to judge these failures:\n%s", strings.Join(failures, "\n"))
			s.awaitServing(t)
		default:
			t.Errorf("clients have failed:\n%s", strings.Join(failures, "\n"))
			s.awaitServing(t)
			return
		}
	}
	t.Errorf("INCONCLUSIVE: none of %d attempts could be judged", maxHiccupAttempts)
}

// selectVictims returns the processes of a hiccup, in their order.
func (s *hiccupStore) selectVictims(t *testing.T, h hiccup) []*testbed.Program {
	leaders, followers := s.Routers[:1], s.Routers[1:]
	if len(followers) > 0 {
		leader, err := s.WaitForLeader(t.Context())
		require.NoError(t, err)
		i := slices.Index(s.Routers, leader)
		leaders, followers = s.Routers[i:i+1], slices.Concat(s.Routers[:i], s.Routers[i+1:])
	}
	victims := slices.Concat(leaders[:h.leaders], followers[:h.followers], s.Servers[:h.servers])
	if h.order == serversFirst {
		slices.Reverse(victims)
	}
	return victims
}

// inject makes each victim hang for hiccupLength, and returns the longest time that this has really lasted.
func (s *hiccupStore) inject(ctx context.Context, victims []*testbed.Program, o hiccupOrder) (time.Duration, error) {
	lasted, errs := make([]time.Duration, len(victims)), make([]error, len(victims))
	var hanging sync.WaitGroup
	first := time.Now()
	for i, p := range victims {
		began := first
		if o != atOnce {
			began = first.Add(hiccupStagger * time.Duration(i) / time.Duration(len(victims)-1))
		}
		hanging.Go(func() { lasted[i], errs[i] = s.hang(ctx, p, began) })
	}
	hanging.Wait()
	return slices.Max(lasted), errors.Join(errs...)
}

func (s *hiccupStore) hang(ctx context.Context, p *testbed.Program, began time.Time) (time.Duration, error) {
	load.Sleep(ctx, time.Until(began))
	heal, err := s.fault.begin(ctx, p)
	if err != nil {
		return 0, err
	}
	load.Sleep(ctx, hiccupLength-time.Since(began))
	heal()
	return testbed.MeasureHiccup(ctx, began), nil
}
