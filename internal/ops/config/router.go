package config

import (
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/sys/size"
)

// Router holds the settings of the router.
type Router struct {
	Servers, Clients, Ops string   // listen addresses
	Routers               []string // peer addresses of the raft group; nil for a single router
	Member                int      // index of this router in Routers
	Encrypt               bool     // use TLS to the other routers
	Alone                 bool     // if the volume belongs to a raft group, leave the group
	Zone                  string   // shown in reports; empty = none
	Data                  string
	SecretFile            string // empty = none
	Password              string // of the default user; empty = none
	UsersFile             string // empty = none
	ProtectedMode         bool
	TLSPort               string // listen address; empty = none
	TLS                   certs.Files
	MaxKey                int // bytes
	MaxClients            int
	RequestBytes          int64 // budget for requests that await their reply
	AnswerBytes           int64 // budget for replies that clients have not read yet
	Script                script.Limits
	BusyMillis            int64 // see step.Effects
	Limit                 step.Limit
	Core                  step.Config // without identity
	Log                   Log
	Discovery
	Summary
}

const routerAbout = "The DistributedStorage router: it serves Redis clients, and replicates their data to the servers that connect to it. " +
	"Each setting is a flag and an environment variable: --max-key is DS_MAX_KEY."

// ParseRouter reads the router's settings from the command line and the environment. The error lists all
// invalid settings. For Done and Healthcheck only Ops is meaningful.
func ParseRouter(args []string, version string, out io.Writer) (Router, Command, error) {
	var flags struct {
		commands
		routerFlags
	}
	var f validator
	command, summary, err := program{"router", routerAbout, version, &flags}.parse(args, out, &f)
	if err != nil || command == Done {
		return Router{}, command, err
	}
	if command == Healthcheck {
		return Router{Ops: f.listen("ops", flags.Ops)}, command, f.result("router")
	}
	r := flags.routerFlags.read(&f)
	r.Summary = summary
	r.Warnings = strings.Join(f.warnings, "\n")
	return r, command, f.result("router")
}

func (r *routerFlags) read(f *validator) Router {
	servers := r.servers(f)
	f.checkDistinct(map[string]string{"servers": servers, "clients": r.Clients, "ops": r.Ops, "tls-port": r.tlsAddress(), "sentinel": r.sentinelAddress()})
	s := Router{
		Servers:    servers,
		Clients:    r.clients(f),
		Ops:        f.listen("ops", r.Ops),
		Data:       f.directory("data", r.Data),
		Zone:       f.zone(r.Zone, r.ZoneFile),
		SecretFile: f.ensureSecretFile(r.SecretFile),
		Password:   r.password(f),
		MaxKey:     int(f.size("max-key", r.MaxKey, 1, 1<<20)),
		MaxClients: f.number("max-clients", r.MaxClients, 1, 1_000_000),
		Script:     r.scriptLimits(f),
		BusyMillis: f.millisOrOff("busy-reply-threshold", r.BusyReplyThreshold, time.Millisecond, 24*time.Hour),
		Core:       r.coreConfig(f),
		Limit:      r.limit(f),
		Log:        r.logFlags.read(f),
	}
	s.Routers, s.Member = r.raftGroup(f)
	s.Alone, s.Encrypt = r.Alone, r.TLSLinks
	s.TLSPort, s.TLS = r.tls(f)
	s.Discovery = r.discovery(f, &s)
	s.UsersFile, s.ProtectedMode = f.usersFile(r.UsersFile, s.Password), r.ProtectedMode
	s.RequestBytes = r.largeBudget(f, &s.Core)
	s.AnswerBytes = r.replyBudget(f)
	s.Core.Trees.CacheBytes = int(r.pageCache(f))
	s.Core.TxnBytes = r.transactionBudget(f, s.Script.Bytes)
	return s
}

// scriptLimits parses the optional limits of a single script.
func (r *routerFlags) scriptLimits(f *validator) (l script.Limits) {
	if !isOff(r.ScriptOperations) {
		l.Steps = int64(f.number("script-operations", r.ScriptOperations, 1000, 100_000_000))
	}
	if !isOff(r.ScriptBytes) {
		l.Bytes = f.size("script-bytes", r.ScriptBytes, 1<<20, MaxTransactionBudget)
	}
	return l
}

// raftGroup parses --routers and --member.
func (r *routerFlags) raftGroup(f *validator) (routers []string, member int) {
	if r.Routers == "" {
		if r.Member != "" {
			f.add("member", "is set without --routers: set both or neither")
		}
		return nil, 0
	}
	if routers = Addresses(f.dial("routers", r.Routers)); len(routers) != placement.RouterGroupSize {
		f.add("routers", "has %d addresses, but needs exactly three; with two routers, losing either would stop the store", len(routers))
	}
	if r.Alone {
		f.add("alone", "conflicts with --routers: set only one of them")
	}
	if r.SecretFile == "" {
		f.add("secret-file", "is required with --routers, so that the routers can authenticate each other")
	}
	return routers, f.number("member", r.Member, 0, placement.RouterGroupSize-1)
}

func (r *routerFlags) limit(f *validator) step.Limit {
	policy, _ := wire.ParsePolicy(f.choice("maxmemory-policy", r.MaxmemoryPolicy, wire.PolicyNames()...))
	return step.Limit{Bytes: f.size("maxmemory", r.Maxmemory, 0, 1<<50), Policy: policy}
}

// coreDefaults returns the core's defaults by flag name.
func coreDefaults() map[string]string {
	c := step.DefaultConfig()
	millis := func(n int64) string { return (time.Duration(n) * time.Millisecond).String() }
	return map[string]string{
		"sync-interval": millis(c.SyncMillis), "deadline": millis(c.DeadlineMillis), "heartbeat": millis(c.HeartbeatMillis),
		"away-after": millis(c.AwayMillis), "slow-after": strconv.Itoa(c.SlowMisses), "slow-clean": millis(c.SlowCleanMillis),
		"sweep-interval": millis(c.SweepMillis), "scrub-interval": millis(c.ScrubMillis), "scrub-rate": size.Format(c.ScrubRate),
		"journal-budget": size.Format(c.JournalBudget), "buffer-cap": size.Format(c.BufferCap), "script-time": millis(c.ScriptMillis),
	}
}

func (r *routerFlags) coreConfig(f *validator) step.Config {
	c := step.DefaultConfig()
	c.Geometry = r.geometry(f)
	c.MaxValue = r.maxValueSize(f)
	r.durability(f, &c)
	c.ReadOne = f.choice("read", r.Read, "all", "one") == "one"
	r.timeouts(f, &c)
	r.journal(f, &c)
	c.Adopt = r.Adopt
	c.GiveUp = f.servers("give-up", r.GiveUp)
	sweep := f.choice("sweep", r.Sweep, "repair", "compare", "off")
	c.SweepRepair = sweep == "repair"
	c.SweepMillis = f.duration("sweep-interval", r.SweepInterval, 100*time.Millisecond, 24*time.Hour).Milliseconds()
	if sweep == "off" {
		c.SweepMillis = 0
	}
	c.ScrubRate = f.size("scrub-rate", r.ScrubRate, 64<<10, 64<<30)
	c.ScrubMillis = f.millisOrOff("scrub-interval", r.ScrubInterval, time.Second, 365*24*time.Hour)
	c.ScriptMillis = f.millisOrOff("script-time", r.ScriptTime, 10*time.Millisecond, 24*time.Hour)
	return c
}

func (r *routerFlags) geometry(f *validator) placement.Geometry {
	before := f.count()
	g := placement.New(
		f.number("number-of-servers", r.NumberOfServers, 1, placement.MaxServers),
		f.number("duplication", r.Duplication, 0, placement.MaxCopies-1),
		f.number("databases", r.Databases, 1, placement.MaxDatabases))
	if f.count() > before {
		return g // checking the combination would only add noise
	}
	if err := errors.Join(g.Validate()...); err != nil {
		f.add("duplication", "%v", err)
	}
	return g
}

func (r *routerFlags) timeouts(f *validator, c *step.Config) {
	const low, high = 10 * time.Millisecond, time.Minute
	c.DeadlineMillis = f.duration("deadline", r.Deadline, low, high).Milliseconds()
	heartbeat := f.duration("heartbeat", r.Heartbeat, low, high)
	away := f.duration("away-after", r.AwayAfter, low, 10*time.Minute)
	if away < 2*heartbeat {
		f.add("away-after", "%s is below twice the heartbeat of %s: one late heartbeat would mark a server as down", away, heartbeat)
	}
	c.HeartbeatMillis, c.AwayMillis = heartbeat.Milliseconds(), away.Milliseconds()
	c.SlowMisses = f.number("slow-after", r.SlowAfter, 1, 1000)
	c.SlowCleanMillis = f.duration("slow-clean", r.SlowClean, 100*time.Millisecond, 10*time.Minute).Milliseconds()
}

func (r *routerFlags) journal(f *validator, c *step.Config) {
	const low, high = 1 << 20, 64 << 30
	c.JournalBudget = f.size("journal-budget", r.JournalBudget, low, high)
	c.TableBudget = f.sizeOrAuto("table-budget", r.TableBudget, 4, low, high)
	c.BufferCap = f.size("buffer-cap", r.BufferCap, low, high)
	if c.BufferCap < c.MaxValue {
		f.add("buffer-cap", "%s is below --max-value (%s): raise it, so that every write fits",
			size.Format(c.BufferCap), size.Format(c.MaxValue))
	}
}

func (r *routerFlags) durability(f *validator, c *step.Config) {
	names := make([]string, 0, 3)
	for d := wire.DurabilityAlways; d.Known(); d++ {
		names = append(names, d.String())
	}
	c.Durability = wire.Durability(max(0, slices.Index(names, f.choice("durability", r.Durability, names...))))
	c.SyncMillis = f.duration("sync-interval", r.SyncInterval, 10*time.Millisecond, time.Hour).Milliseconds()
}
