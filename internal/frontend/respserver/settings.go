package respserver

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/sys/size"
)

// settingKind is the type of a CONFIG parameter's value.
type settingKind uint8

const (
	settingText     settingKind = iota
	settingInt                  // an integer in [from, to]
	settingClients              // like settingInt, and at most MaxClientsByFileLimit
	settingBytes                // a size with an optional unit
	settingEvents               // see pubsub.ParseEvents
	settingPolicy               // see wire.Policy
	settingChannels             // one of channelDefaults
	settingYesNo
)

// setting is a CONFIG parameter. The value shown is always the one in effect: CONFIG SET accepts a
// different value only if it would take effect.
type setting struct {
	name     string
	alias    string // a second name; empty if there is none
	value    string
	initial  string // value at startup
	fixed    string // why it is read-only; empty if it can be changed
	kind     settingKind
	from, to int64
}

// channelDefaults are the values of acl-pubsub-default, which sets the channels of new users.
var channelDefaults = []string{"resetchannels", "allchannels"}

// maxACLLogLen is the largest acllog-max-len. An entry takes less than 1 KB.
const maxACLLogLen = 100_000

// settings holds a Server's CONFIG parameters.
type settings struct {
	users            *users
	clients          atomic.Int64
	idleTimeout      atomic.Int64 // seconds
	slowThreshold    atomic.Int64 // slow log threshold in microseconds; negative = disabled
	slowMax          atomic.Int64 // entries of the slow log
	backup           atomic.Int64 // time of the latest backup in Unix seconds; 0 = unknown
	latencyThreshold atomic.Int64 // LATENCY monitor threshold in milliseconds; 0 = disabled
	busyThreshold    atomic.Int64 // milliseconds; 0 = disabled
	limit            atomic.Pointer[step.Limit]
	protected        atomic.Bool // protected-mode
	change           func(Change)
	mu               struct {
		sync.Mutex
		list []setting // by name
		// rejected has the reason for each stored setting that could not be applied at the start.
		rejected map[string]string
	}
}

func (t *settings) init(cfg *Config, us *users) {
	t.users, t.mu.rejected = us, map[string]string{}
	t.limit.Store(&cfg.Limit)
	number := func(n int) string { return strconv.Itoa(n) }
	const always = "the store always writes to its disks, and has no snapshots"
	t.mu.list = []setting{
		{name: "acl-pubsub-default", value: channelDefaults[0], kind: settingChannels},
		{name: "aclfile", value: cfg.UsersFile, fixed: "--users-file sets it"},
		{name: "acllog-max-len", value: "128", kind: settingInt, to: maxACLLogLen},
		{name: "appendfsync", value: cfg.AppendFsync, fixed: "--durability sets it"},
		{name: "appendonly", value: "yes", fixed: always},
		{name: "backup-time", value: "0", kind: settingInt, to: math.MaxInt64}, // dsctl backup sets it
		{name: "busy-reply-threshold", alias: "lua-time-limit", value: strconv.FormatInt(cfg.BusyMillis, 10), kind: settingInt, to: math.MaxInt64},
		{name: "client-output-buffer-limit", value: "normal " + number(cfg.MaxOutput+cfg.LongestReply) + " 0 0 pubsub " + number(cfg.MaxPubSubBytes) + " 0 0", fixed: "--max-value and --transaction-budget set it"},
		{name: "client-query-buffer-limit", value: number(cfg.Limits.MaxCommand), fixed: "--max-value and --transaction-budget set it", kind: settingBytes},
		{name: "daemonize", value: "no", fixed: "it is immutable"},
		{name: "cluster-enabled", value: yesNo(cfg.Cluster != nil), fixed: "it is set by --cluster"},
		{name: "databases", value: number(cfg.Limits.Databases), fixed: "it is stored in every data directory"},
		{name: "dbfilename", fixed: always},
		{name: "latency-monitor-threshold", value: "0", kind: settingInt, to: math.MaxInt64},
		{name: "loglevel", value: cfg.LogLevel, fixed: "--log-level sets it"},
		{name: "maxclients", value: number(cfg.MaxClients), kind: settingClients, from: 1, to: math.MaxUint32},
		{name: "maxmemory", value: strconv.FormatInt(cfg.Limit.Bytes, 10), kind: settingBytes},
		{name: "maxmemory-policy", value: cfg.Limit.Policy.String(), kind: settingPolicy},
		{name: "maxmemory-samples", value: number(cfg.Limit.Samples), kind: settingInt, from: 1, to: 64},
		{name: "notify-keyspace-events", kind: settingEvents},
		{name: "port", value: "0", fixed: "--clients sets it"},
		{name: "protected-mode", value: yesNo(cfg.ProtectedMode), kind: settingYesNo},
		{name: "proto-max-bulk-len", value: number(cfg.Limits.MaxValue), fixed: "--max-value sets it", kind: settingBytes},
		{name: "requirepass", value: cfg.Password},
		{name: "save", fixed: always},
		{name: "slowlog-log-slower-than", value: "10000", kind: settingInt, from: -1, to: math.MaxInt64},
		{name: "slowlog-max-len", value: "128", kind: settingInt, to: maxSlowLogLen},
		{name: "timeout", value: "0", kind: settingInt, to: math.MaxInt32},
		{name: "tracking-table-max-keys", value: number(cfg.TrackedKeys), kind: settingInt, to: math.MaxInt64},
	}
	for _, l := range command.EncodingLimits {
		t.mu.list = append(t.mu.list, setting{name: l.Name, value: number(l.Value), fixed: "the store has its own encodings"})
	}
	slices.SortFunc(t.mu.list, func(a, b setting) int { return strings.Compare(a.name, b.name) })
	for i := range t.mu.list {
		t.mu.list[i].initial = t.mu.list[i].value
		t.applyLocked(&t.mu.list[i])
	}
	for _, c := range cfg.Changed {
		switch s := t.findLocked(c.Name); {
		case s == nil:
		case s.initial == c.From:
			if err := t.set([]resp.Setting{{Name: c.Name, Value: c.To}}); err != nil { // another host may allow less
				t.mu.rejected[c.Name] = err.Text
			}
		case cfg.Change != nil: // the startup value has changed: drop the override for good
			cfg.Change(Change{c.Name, s.initial, s.initial})
		}
	}
	t.change = cfg.Change
}

// Change records a setting that a client has changed. It applies only while the process's startup value
// equals From, so that an operator's new value takes precedence.
type Change struct{ Name, From, To string }

func (t *settings) maxClients() int { return min(int(t.clients.Load()), MaxClientsByFileLimit()) }
func (t *settings) timeout() int64  { return t.idleTimeout.Load() }

func (t *settings) setPort(port int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.findLocked("port").value = strconv.Itoa(port)
}

func (t *settings) findLocked(name string) *setting {
	for i := range t.mu.list {
		if s := &t.mu.list[i]; s.name == name || s.alias != "" && s.alias == name {
			return s
		}
	}
	return nil
}

func (t *settings) list() []resp.Setting {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []resp.Setting
	for _, s := range t.mu.list {
		if s.kind == settingClients {
			s.value = strconv.Itoa(t.maxClients())
		}
		list = append(list, resp.Setting{Name: s.name, Value: s.value})
		if s.alias != "" {
			list = append(list, resp.Setting{Name: s.alias, Value: s.value})
		}
	}
	return list
}

// set applies all changes or none.
func (t *settings) set(changes []resp.Setting) *resp.SettingError {
	t.mu.Lock()
	defer t.mu.Unlock()
	values := make([]string, len(changes))
	for i, c := range changes {
		s := t.findLocked(c.Name)
		if s == nil {
			return &resp.SettingError{Name: c.Name}
		}
		var text string
		if values[i], text = s.check(c.Value); text != "" {
			return &resp.SettingError{Name: c.Name, Text: text}
		}
	}
	for i, c := range changes {
		s := t.findLocked(c.Name)
		s.value = values[i]
		delete(t.mu.rejected, s.name)
		t.applyLocked(s)
		if t.change != nil {
			t.change(Change{s.name, s.initial, s.value})
		}
	}
	return nil
}

func (t *settings) applyLocked(s *setting) {
	n, _ := strconv.ParseInt(s.value, 10, 64)
	limit := *t.limit.Load()
	switch s.name {
	case "maxmemory":
		limit.Bytes = n
	case "maxmemory-policy":
		limit.Policy, _ = wire.ParsePolicy(s.value)
	case "maxmemory-samples":
		limit.Samples = int(n)
	case "requirepass":
		t.users.withUsers(func(us *acl.Users) { us.SetDefaultPassword(s.value) })
	case "acl-pubsub-default":
		t.users.withUsers(func(us *acl.Users) { us.AllChannels = s.value != channelDefaults[0] })
	case "acllog-max-len":
		t.users.withUsers(func(us *acl.Users) { us.Log.SetMaxLen(int(n)) })
	case "protected-mode":
		t.protected.Store(s.value == "yes")
	case "backup-time":
		t.backup.Store(n)
	case "busy-reply-threshold":
		t.busyThreshold.Store(min(n, math.MaxInt32)) // 24 days; the core adds it to a time
	case "maxclients":
		t.clients.Store(n)
	case "timeout":
		t.idleTimeout.Store(n)
	case "slowlog-log-slower-than":
		t.slowThreshold.Store(n)
	case "slowlog-max-len":
		t.slowMax.Store(n)
	case "latency-monitor-threshold":
		t.latencyThreshold.Store(n)
	}
	t.limit.Store(&limit)
}

// check returns the value in the form that CONFIG GET shows, or the reason why it is invalid.
func (s *setting) check(v string) (value, fault string) {
	switch s.kind {
	case settingInt, settingClients:
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			return "", "argument couldn't be parsed into an integer"
		}
		if n < s.from || n > s.to {
			return "", fmt.Sprintf("argument must be between %d and %d inclusive", s.from, s.to)
		}
		if limit := MaxClientsByFileLimit(); s.kind == settingClients && n > int64(limit) {
			return "", fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", limit)
		}
		v = strconv.FormatInt(n, 10)
	case settingEvents:
		e, ok := pubsub.ParseEvents(v)
		if !ok {
			return "", "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
		}
		v = e.String()
	case settingPolicy:
		p, ok := wire.ParsePolicy(v)
		if !ok {
			return "", "argument must be one of the following: " + strings.Join(wire.PolicyNames(), ", ")
		}
		v = p.String()
	case settingChannels:
		if v = strings.ToLower(v); !slices.Contains(channelDefaults, v) {
			return "", "argument must be one of the following: " + strings.Join(channelDefaults, ", ")
		}
	case settingYesNo:
		if v = strings.ToLower(v); v != "yes" && v != "no" {
			return "", "argument must be 'yes' or 'no'"
		}
	case settingBytes:
		n, ok := size.Parse(v)
		if !ok {
			return "", "argument must be a memory value"
		}
		v = strconv.FormatInt(n, 10)
	}
	if s.fixed != "" && v != s.value {
		return "", "it is '" + s.value + "': " + s.fixed
	}
	return v, ""
}
