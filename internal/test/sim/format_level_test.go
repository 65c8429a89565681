package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// lastProtocol is the newest link protocol without kv.LevelDocuments.
var lastProtocol = kv.LevelDocuments.Traits().Protocol - 1

// keepOldRouter reports router 2 as one of the release before kv.LevelDocuments, so the store stays below that.
func (w *World) keepOldRouter() { w.SetRouterLevel(kv.LevelCollections) }

// connectWithProtocol reconnects the server as one whose newest protocol is the given one.
func (s *Server) connectWithProtocol(protocol uint16) {
	s.Protocol = protocol
	s.Disconnect()
	s.w.Router.Sync()
	s.Connect()
}

func pageShortStrings(c *step.Config) { c.Trees.FlatBytes = 100 }

// newUpgradedStore returns a store that an earlier release has created, and whose processes are all upgraded.
func newUpgradedStore(t *testing.T, prepare ...func(*World)) *harness {
	s := newHarness(t, pageShortStrings, append(prepare, (*World).keepOldRouter)...)
	t.Cleanup(s.Close)
	s.RouterLevels = step.RouterLevels{}
	s.Pass(1000)
	s.wantLevel(kv.LevelStrings)
	return s
}

func upgradeRequest() step.Input {
	return step.Input{Kind: step.InRequest, Op: step.OpFormat, Conn: 1, Args: command.Args{Value: []byte{1}}}
}

// upgradeFormat sends DS FORMAT UPGRADE, and returns its error, or its reply.
func (s *harness) upgradeFormat() (refusal string, reply status.Format) {
	s.t.Helper()
	before, answered := s.Router.OnReply, false
	s.Router.OnReply = func(r step.Reply, b []byte) {
		answered = true
		if r.Code == step.ReplyFault {
			refusal = r.Fault.Prefix() + " " + r.Text
			return
		}
		decoded, err := status.DecodeFormat(b)
		require.NoError(s.t, err)
		reply = decoded
	}
	s.Router.Step(upgradeRequest())
	s.Settle()
	s.Router.OnReply = before
	require.Equal(s.t, answered, true)
	return refusal, reply
}

func (s *harness) wantUpgradeRefused(processes string) {
	s.t.Helper()
	refusal, _ := s.upgradeFormat()
	if !strings.HasPrefix(refusal, "UPGRADE") || !strings.Contains(refusal, "0.5.0 or later on "+processes+";") {
		s.t.Fatalf("the refusal is %q, and should name %s", refusal, processes)
	}
	s.wantLevel(kv.LevelStrings)
}

// wantLevel checks the level that clients see.
func (s *harness) wantLevel(level kv.FormatLevel) {
	s.t.Helper()
	require.Equal(s.t, s.Router.core.Level(), level)
}

// wantVolumes checks the levels of the running servers' volumes.
func (s *harness) wantVolumes(level kv.FormatLevel) {
	s.t.Helper()
	for _, server := range s.Servers {
		if server.store != nil {
			require.Equal(s.t, server.store.Level(), level)
		}
	}
}

// withoutServer keeps a server from connecting.
func withoutServer(n int) func(*World) {
	return func(w *World) { w.Servers[n].Unplugged = true }
}

func TestNewStoreHasTheNewestLevel(t *testing.T) {
	s := newHarness(t, nil, withoutServer(0), withoutServer(1), withoutServer(2))
	for _, server := range s.Servers {
		s.wantLevel(kv.NewestLevel)
		s.wantVolumes(kv.LevelStrings)
		s.crash(true)
		s.wantLevel(kv.NewestLevel)
		server.Unplugged = false
		s.Pass(100)
	}
	s.wantVolumes(kv.NewestLevel)
	s.adoptWithEmptyVolume()
	s.wantLevel(kv.NewestLevel)
}

func TestNewStoreAdmitsAnEarlierRelease(t *testing.T) {
	for name, join := range map[string]func(*harness){
		"server": func(s *harness) { s.Servers[2].Protocol = lastProtocol },
		"router": (*harness).keepOldRouter,
	} {
		t.Run(name, func(t *testing.T) {
			s := newHarness(t, nil, withoutServer(2), func(w *World) { w.RouterLevels.Unknown = 1 << 2 })
			s.expect("1", s.requestIn(0, "rpush list x"))
			s.wantLevel(kv.NewestLevel)
			join(s)
			s.Servers[2].Unplugged = false
			s.Pass(1000)
			require.Equal(t, s.Router.Contact(2).Connected, true)
			s.wantLevel(kv.LevelCollections)

			s.Servers[2].Protocol, s.RouterLevels = 0, step.RouterLevels{}
			s.crash(true)
			s.wantLevel(kv.LevelCollections)
			s.wantVolumes(kv.LevelCollections)
		})
	}
}

// withoutSites has the ways in which a process of release 0.5.0 joins a store.
var withoutSites = map[string]func(*harness){
	"server 2": func(s *harness) { s.Servers[2].connectWithProtocol(kv.LevelDocuments.Traits().Protocol) },
	"router 2": func(s *harness) { s.SetRouterLevel(kv.LevelDocuments) },
}

// upgradeProcesses ends the effects of withoutSites.
func (s *harness) upgradeProcesses() {
	s.Servers[2].Protocol, s.RouterLevels = 0, step.RouterLevels{}
	s.crash(true)
	s.Pass(1000)
}

// The lowered offer survives restarts, while the store waits for a server that it has never seen.
func TestNewStoreTakesTheLevelOfItsEarliestRelease(t *testing.T) {
	for name, join := range withoutSites {
		t.Run(name, func(t *testing.T) {
			s := newHarness(t, nil, withoutServer(1))
			s.wantLevel(kv.NewestLevel)
			join(s)
			s.Pass(1000)
			s.wantLevel(kv.LevelDocuments)
			s.upgradeProcesses()
			s.wantLevel(kv.LevelDocuments)
			s.wantVolumes(kv.LevelStrings)

			s.Servers[1].Unplugged = false
			s.Pass(1000)
			s.wantVolumes(kv.LevelDocuments)
			s.adoptWithEmptyVolume()
			s.wantLevel(kv.LevelDocuments)
		})
	}
}

func TestUpgradeGoesAsFarAsAllProcessesAllow(t *testing.T) {
	for name, join := range withoutSites {
		t.Run(name, func(t *testing.T) {
			s := newUpgradedStore(t)
			join(s)
			s.Pass(100)
			_, reply := s.upgradeFormat()
			require.Equal(t, reply.Level, kv.LevelDocuments)
			refusal, _ := s.upgradeFormat()
			const cause = "UPGRADE search, Bloom filters and standby sites need release 0.6.0 or later on "
			require.Equal(t, refusal, cause+name+"; nothing was done")

			s.upgradeProcesses()
			s.wantLevel(kv.LevelDocuments)
			s.wantVolumes(kv.LevelDocuments)
			_, reply = s.upgradeFormat()
			require.Equal(t, reply.Level, kv.NewestLevel)
			s.Pass(100)
			s.wantVolumes(kv.NewestLevel)
		})
	}
}

func TestNewStoreWaitsForUnknownRouters(t *testing.T) {
	s := newHarness(t, nil, func(w *World) { w.RouterLevels.Unknown = 1 << 2 })
	s.wantLevel(kv.NewestLevel)
	s.wantVolumes(kv.LevelStrings)
	s.RouterLevels.Unknown = 0
	s.Pass(1000)
	s.wantVolumes(kv.NewestLevel)
}

// The write reaches only its servers, from which the next router learns the level.
func TestRecordCommitsANewStoreToItsLevel(t *testing.T) {
	s := newHarness(t, pageShortStrings, func(w *World) { w.RouterLevels.Unknown = 1 << 2 })
	s.Router.HoldSync = true
	s.submit(s.requestIn(0, "setrange k 200 x"))
	s.Settle()
	s.Router.HoldSync = false
	s.keepOldRouter()
	s.crash(false)
	s.wantLevel(kv.LevelDocuments)
	s.expect("201", s.requestIn(0, "strlen k"))
}

// The router's volume is lost, and the first server to connect is empty too.
func TestEmptyRouterOfAnOldStoreIsNotNew(t *testing.T) {
	s := newUpgradedStore(t)
	s.Router.Kill()
	s.Router.Wipe()
	s.Servers[0].Kill()
	s.Servers[0].Wipe()
	require.NoError(t, s.Servers[0].Start())
	s.Servers[1].Unplugged, s.Servers[2].Unplugged = true, true
	s.restart()
	s.wantVolumes(kv.LevelStrings)
	s.Servers[1].Unplugged, s.Servers[2].Unplugged = false, false
	s.reconnectServers()
	s.wantLevel(kv.LevelStrings)

	s.Servers[0].Kill()
	s.Servers[0].Wipe() // it has joined the empty router's cluster
	require.NoError(t, s.Servers[0].Start())
	s.Router.Kill()
	s.Config.Adopt = true
	s.restart()
	s.expect("OK", s.requestIn(0, "set k v"))
	s.wantLevel(kv.LevelStrings)
	s.wantVolumes(kv.LevelStrings)
}

func TestAdoptionKeepsTheLevel(t *testing.T) {
	s := newUpgradedStore(t)
	s.adoptWithEmptyVolume()
	s.wantLevel(kv.LevelStrings)
	s.upgradeFormat()
	s.Pass(100)
	s.OnStep = func(e *step.Effects) {
		if !s.Router.core.Standing().Collecting {
			require.Equal(t, e.Level, kv.NewestLevel) // before any server has a session
		}
	}
	s.adoptWithEmptyVolume()
	s.expect("OK", s.requestIn(0, "set k v"))
}

// A router that has lost its volume must not tell clients that JSON is unknown, nor operators that they can
// downgrade.
func TestSuspendedRouterShowsTheLevelOfItsServers(t *testing.T) {
	s := newHarness(t, nil)
	s.Pass(100)
	s.Servers[2].Kill()
	for _, adopt := range []bool{false, true} {
		s.Router.Kill()
		s.Router.Wipe()
		s.Config.Adopt = adopt
		s.restart()
		require.Equal(t, s.Router.core.Standing().Collecting, adopt)
		s.wantLevel(kv.NewestLevel)
	}
}

func TestUpgradeNamesOutdatedProcesses(t *testing.T) {
	s := newUpgradedStore(t)
	s.Servers[1].connectWithProtocol(lastProtocol)
	s.Pass(100)
	s.wantUpgradeRefused("server 1")
	s.Servers[1].Kill()
	s.Pass(100)
	s.wantUpgradeRefused("server 1 (not connected)")
	s.crash(true)
	s.keepOldRouter()
	s.RouterLevels.Unknown = 1 << 1
	s.wantUpgradeRefused("server 1 (not connected), router 1 (not connected), router 2")

	s.Servers[1].Protocol, s.RouterLevels = 0, step.RouterLevels{}
	require.NoError(t, s.Servers[1].Start())
	s.Pass(100)
	s.wantVolumes(kv.LevelStrings)
	for _, raised := range []bool{true, false} {
		refusal, reply := s.upgradeFormat()
		require.Equal(t, refusal, "")
		require.Equal(t, reply.Raised, raised)
		require.Equal(t, reply.Level, kv.NewestLevel)
	}
}

func TestUpgradeReachesAServerThatIsDown(t *testing.T) {
	s := newUpgradedStore(t)
	s.Servers[1].Kill()
	s.Pass(100)
	_, reply := s.upgradeFormat()
	require.Equal(t, reply.Unmarked, 0b101)
	s.Pass(100)
	require.Equal(t, s.Router.core.Format().Unmarked, 0)

	s.Servers[1].Protocol = lastProtocol
	require.NoError(t, s.Servers[1].Start())
	s.Pass(100)
	require.Equal(t, strings.Contains(s.Servers[1].refused, "upgrade it"), true)
	s.Servers[1].Protocol = 0
	s.reconnectServers()
	s.wantVolumes(kv.NewestLevel)
}

func TestStringsStayFlatUntilTheUpgrade(t *testing.T) {
	for _, edit := range []string{"append k x", "eval k : return redis.call('append', KEYS[1], 'x')"} {
		s := newUpgradedStore(t)
		s.want("1", "append short x")
		s.want("2", "append short x")
		s.want("OK", "set k "+strings.Repeat("x", 200))
		require.Equal(t, s.Router.core.Format().EditsLargeStrings, false)
		s.want("201", edit)
		s.wantVolumes(kv.LevelStrings)
		require.Equal(t, s.Router.core.Format().EditsLargeStrings, true)
		s.upgradeFormat()
		require.Equal(t, s.Router.core.Format().EditsLargeStrings, false)
	}
}

// The client port hides JSON, but a command may have passed it before a new store withdrew its offer.
func TestDocumentDoesNotRaiseTheLevel(t *testing.T) {
	s := newUpgradedStore(t)
	s.send(false, "json.set k $ 1")
	s.Pass(100)
	s.want("0", "exists k")
	s.wantLevel(kv.LevelStrings)
	s.wantVolumes(kv.LevelStrings)
}

// A crash or failover interrupts the upgrade at a random point. The level survives if the upgrade was
// acknowledged or has reached a volume, and all volumes end at the router's level.
func TestUpgradeWithCrashes(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range require.Seeds(t, uint64(60)) {
		var group *RaftGroup
		acknowledged, replicated := false, seed%2 == 0
		onReply := func(r step.Reply, _ []byte) { acknowledged = acknowledged || r.Code == step.ReplyFormat }
		s := newUpgradedStore(t, func(w *World) {
			if replicated {
				group = NewRaftGroup(w, seed, 1000)
				group.OnReply, group.OnCoreEnd = onReply, func() {}
			} else {
				w.Router.OnReply = onReply
			}
		})
		s.Router.Enqueue(upgradeRequest())
		if replicated {
			group.Act(int(seed % 60 * 4))
		} else {
			s.Router.HoldSync = seed%3 > 0
			s.Pass(int64(seed%5) * step.TickInterval)
			s.Router.HoldSync = false
		}
		s.Router.CutPower(int(seed % 4))
		marked := s.Servers[0].store.Level() == kv.NewestLevel
		s.Servers[0].Kill()
		require.NoError(t, s.Servers[0].Start())
		s.restart()
		level := s.Router.core.Level()
		if (acknowledged || marked) && level != kv.NewestLevel {
			t.Fatalf("seed %d: the level is %d; acknowledged: %t, marked: %t", seed, level, acknowledged, marked)
		}
		s.wantVolumes(level)
		outcomes[fmt.Sprint(replicated, acknowledged, level)]++
	}
	if require.IsFullScale(t) {
		require.Equal(t, len(outcomes), 6) // lost, unacknowledged and acknowledged, with one router and with three
	}
}
