package respserver

import (
	"cmp"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/test/require"
)

// newAccessServer returns a port that has users and settings, and no sockets.
func newAccessServer(t *testing.T, adjust func(*Config)) *Server {
	t.Helper()
	cfg := testConfig(newMapEngine(), nil)
	adjust(&cfg)
	s := New(cfg)
	require.NoError(t, s.startUsers())
	s.store.attach(cfg.Store)
	return s
}

// connFrom is a connection that reports another remote address.
type connFrom struct {
	net.Conn
	ip string
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 1} }

func TestProtectedMode(t *testing.T) {
	s := newAccessServer(t, func(c *Config) { c.Settings.ProtectedMode = true })
	expect := func(ip string, want bool) {
		t.Helper()
		client, server := net.Pipe()
		defer client.Close()
		go func() { _, _ = io.Copy(io.Discard, client) }()
		if denied := s.denyUnprotected(connFrom{server, ip}); denied != want {
			t.Errorf("a client at %s is denied: %v", ip, denied)
		}
		s.tlsPort.clients.Wait()
	}
	set := func(name, value string) {
		t.Helper()
		require.Equal(t, s.settings.set([]resp.Setting{{Name: name, Value: value}}), nil)
	}
	expect("127.0.0.1", false)
	expect("::1", false)
	for _, ip := range []string{"192.0.2.1", "10.0.0.5", "172.17.0.1", "192.168.1.5", "fd00::5", "fe80::5"} {
		expect(ip, true)
	}
	set("requirepass", "password")
	expect("192.0.2.1", false)
	set("requirepass", "")
	expect("2001:db8::1", true)
	if s.Open() {
		t.Error("a protected port counts as open")
	}
	set("protected-mode", "no")
	if expect("192.0.2.1", false); !s.Open() {
		t.Error("a port without a password does not count as open")
	}
}

func TestUsersFileKeepsThePasswordOfARemovedFlag(t *testing.T) {
	line := acl.New("both").Snapshot()
	s := newAccessServer(t, func(c *Config) {
		c.Settings.UsersFile, c.Changed = require.WriteTempFile(t, line), []Change{{usersRow, checksum(line) + checksum("both"), line}}
	})
	require.Equal(t, s.RequiresPassword(), true)
}

// A journal of release 0.2.0 may hold a user that can't be parsed, and another host may have allowed a value.
func TestStartsWithoutBadStoredUserOrSetting(t *testing.T) {
	from := checksum(acl.New("").Snapshot()) + checksum("")
	stored := []Change{
		{usersRow, from, "user app on nopass -@all (~bar) resetchannels -@all)\nuser default on nopass ~* &* +@all\n"},
		{"timeout", "0", "never"}, {"slowlog-max-len", "128", "7"},
		{"port", "0", "6379"}, // a client has set the value that it had under another leader
	}
	s := newAccessServer(t, func(c *Config) { c.Changed = stored })
	list := s.NotLoaded()
	if len(list) != 2 || !strings.Contains(list[0], `"app"`) || !strings.Contains(list[1], "timeout") || s.Settings().SlowLogLen != 7 {
		t.Fatalf("%q", list)
	}
	s.users.withUsers(func(us *acl.Users) { us.Delete("app") })
	if err := s.settings.set([]resp.Setting{{Name: "timeout", Value: "1"}}); err != nil || len(s.NotLoaded()) != 0 {
		t.Errorf("after the repair: %q, %v", s.NotLoaded(), err)
	}
}

// The next leader accepts, unchanged, every value that CONFIG SET stores.
func TestStoredSettingsLoadAgain(t *testing.T) {
	values := strings.Fields("0 1 +7 007 -1 64 1kb 1.5gb 8191pb 9223372036854775807 KEA Ag$ Em K x YES no ALLKEYS-LRU AllChannels")
	for _, s := range newAccessServer(t, func(*Config) {}).settings.mu.list {
		for _, given := range append(values, "", " a\x00\n") {
			fault, stored := s.Set(given), s.Get()
			if faultAgain, again := s.Set(stored), s.Get(); fault == "" && (faultAgain != "" || again != stored) {
				t.Errorf("%s %q is stored as %q and loaded as %q: %s", s.Config, given, stored, again, faultAgain)
			}
		}
	}
}

// Stored users end with the file that they were based on, and stay gone when that file returns.
func TestEarlierUsersFileRevivesNoUser(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	var stored []Change
	startWith := func(file string) *users {
		require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
		return &newAccessServer(t, func(c *Config) {
			c.Settings.UsersFile, c.Changed = path, stored
			c.Store = &fakeStore{save: func(change Change) { stored = []Change{change} }}
		}).users
	}
	startWith("user a\n").withUsers(func(us *acl.Users) { us.Set("temp", []string{"on"}) })
	for i, file := range []string{"user a\n", "user b\n", "user a\n"} {
		startWith(file).withUsers(func(us *acl.Users) {
			if exists := strings.Contains(us.Snapshot(), "user temp"); exists != (i == 0) {
				t.Errorf("after restart %d, with %q, the added user exists: %v", i+1, file, exists)
			}
		})
	}
}

// Neither an edit of the users file nor the removal of --requirepass discards the login that a client has set.
func TestDefaultKeepsItsStoredLogin(t *testing.T) {
	const other, open = "user other\n", "user default on nopass ~* &* +@all\n"
	for _, c := range []struct{ flag, rules, nextFlag, nextFile, accepted string }{
		{"", ">set", "", other, "set"},
		{"", ">set", "", other + open, "set"},
		{"", "off", "", other, ""},
		{"", "off", "", other + open, ""},
		{"flag", "resetpass >set", "flag", other + open, "set"},
		{"flag", ">set", "", other, "set"},
		{"flag", ">set", "", "", "set"},
		// The operator's new value takes precedence.
		{"", ">set", "", "user default on >file\n", "file"},
		{"", "off >set", "flag", other, "flag"},
		{"flag", "on", "", "", "flag set file"},
	} {
		path, rows := require.WriteTempFile(t, ""), map[string]Change{}
		start := func(flag string) *users {
			return &newAccessServer(t, func(cfg *Config) {
				cfg.Settings.Password, cfg.Settings.UsersFile, cfg.Changed = flag, path, slices.Collect(maps.Values(rows))
				cfg.Store = &fakeStore{save: func(change Change) { rows[change.Name] = change }}
			}).users
		}
		expect := func(when string, u *users) {
			accepted := slices.DeleteFunc([]string{"flag", "set", "file"}, func(p string) bool { return u.mu.Authenticate(acl.Default, p) == nil })
			if strings.Join(accepted, " ") != c.accepted {
				t.Errorf("%q: after %s, default accepts %q", c, when, accepted)
			}
		}
		first := start(c.flag)
		first.withUsers(func(us *acl.Users) { require.Equal(t, us.Set(acl.Default, strings.Fields(c.rules)), "") })
		require.NoError(t, os.WriteFile(path, []byte(c.nextFile), 0o600))
		expect("a restart", start(c.nextFlag))
		expect("a second restart", start(c.nextFlag))
		if c.flag == c.nextFlag {
			if strings.Contains(c.nextFile, open) { // as in Redis, the command applies that line
				c.accepted = cmp.Or(c.flag, "flag set file")
			}
			require.NoError(t, first.load(first.read, (*acl.Users).Load))
			expect("ACL LOAD", first)
		}
	}
}
