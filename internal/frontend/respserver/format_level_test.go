package respserver

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// An open connection sees what the level brings as soon as it is raised.
func TestVersionFollowsTheLevel(t *testing.T) {
	var level atomic.Uint32
	s, _ := startPort(t, func(c *Config) { c.Level = func() kv.FormatLevel { return kv.FormatLevel(level.Load()) } })
	k := dial(t, s)
	ask := func(command string) (reply string) {
		k.send(command + "\r\nECHO end-of-reply\r\n")
		for !strings.Contains(reply, "end-of-reply") {
			reply += k.line()
		}
		return reply
	}
	const load = `FUNCTION LOAD "#!lua name=valkey\nserver.register_function('f', function() end)"`
	for _, c := range []struct {
		level                          kv.FormatLevel
		version, loaded, events, arity string
	}{
		{kv.LevelDocuments, "7.4.2", "upgrade-format", "upgrade-format", "unknown command"},
		{kv.LevelSites, "8.4.0", "valkey", "+OK", "wrong number"},
	} {
		level.Store(uint32(c.level))
		for command, want := range map[string]string{
			"HELLO": c.version, "INFO server": "redis_version:" + c.version, "LOLWUT": c.version, load: c.loaded,
			"CONFIG SET notify-keyspace-events Eo": c.events, "CONFIG SET notify-keyspace-events KAc": c.events,
			"CONFIG SET notify-keyspace-events En": "+OK", "BF.ADD": c.arity, "XNACK": c.arity,
		} {
			if got := ask(command); !strings.Contains(got, want) {
				t.Errorf("%s at level %d: got %q, want %q", command, c.level, got, want)
			}
		}
	}
}

func TestBrokenLibrariesFollowTheLevel(t *testing.T) {
	var level atomic.Uint32
	s := newAccessServer(t, func(c *Config) {
		c.Level = func() kv.FormatLevel { return kv.FormatLevel(level.Load()) }
		c.Code = map[string]string{"lvalkey": "#!lua name=valkey\nserver.register_function('f', function() end)"}
	})
	require.Equal(t, len(s.BrokenLibraries()), 1)
	level.Store(uint32(kv.LevelSites))
	require.Equal(t, len(s.BrokenLibraries()), 0)
}

// The level may seem low at a start, while the servers have yet to connect.
func TestStoredEventClassesApplyAtAnyLevel(t *testing.T) {
	s := newAccessServer(t, func(c *Config) {
		c.Level = func() kv.FormatLevel { return kv.LevelStrings }
		c.Changed = []Change{{"notify-keyspace-events", "", "AocE"}}
	})
	require.Equal(t, s.Settings().KeyspaceEvents.String(), "AocE")
	require.Equal(t, s.settings.set([]resp.Setting{{Name: "timeout", Value: "7"}}) == nil, true)
}
