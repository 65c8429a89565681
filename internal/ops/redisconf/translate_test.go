package redisconf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// parseLines parses directives that are separated by semicolons.
func parseLines(t *testing.T, text string) []Directive {
	var r Reader
	for i, line := range strings.Split(text, ";") {
		require.NoError(t, r.addLine(fmt.Sprint("f:", i+1), line))
	}
	return r.Directives
}

func translateLines(t *testing.T, text string) *Translation {
	flags := strings.Fields("requirepass max-clients cluster users-file tls-port tls-key-file tls-auth-clients tls-links salvage config " +
		"search-memory search-default-dialect")
	return Translate(parseLines(t, text), func(name string) bool { return slices.Contains(flags, name) })
}

func TestTranslateApplies(t *testing.T) {
	for _, c := range []struct{ text, flags, note string }{
		{"port 1; port 2; maxclients 3; cluster-enabled yes", "clients=2 cluster=yes max-clients=3", ""},
		{"bind a b; loglevel WARNING; salvage", "bind-hosts=a b log-level=warn salvage=yes", ""},
		{`rename-command a b; rename-command c ""`, "rename-command=a=b,c=", ""},
		{"lua-time-limit 5", "busy-reply-threshold=5ms", ""},
		{"busy-reply-threshold 0", "busy-reply-threshold=off", ""},
		{"proto-max-bulk-len 64mb", "max-value=64mb", ""},
		{"proto-max-bulk-len 65mb", "", "not applied"},
		{"aclfile u; tls-key-file /k; dir /d", "tls-key-file=/k users-file=/d/u", ""},
		{"requirepass a; requirepass b", "requirepass=b", "replaces the password of f:1"},
		{"requirepass a; user default on >b; user other on", "", "replaces this password"},
		{"requirepass a; user default on nopass; user other on >b", "requirepass=a", ""},
		{"tls-port 1", "tls-auth-clients=yes tls-port=1", ""},
		{"tls-port 1; tls-auth-clients no", "tls-auth-clients=no tls-port=1", ""},
		{"tls-port 0; tls-key-file k", "", "turned off"},
		{"tls-replication yes; tls-cluster no", "tls-links=yes", "turned off"},
		{"replicaof NO ONE; min-replicas-to-write 0", "", "turned off: min-replicas-to-write, replicaof"},
		{"save 1 2; appendfsync no; appendfsync no", "", "reply: appendfsync, save"},
		{"loadmodule /m/redisearch.so", "", "FT.*, except FT.CREATE"},
		{"loadmodule redisearch.so TIMEOUT 5 default_dialect 2 MINSTEMLEN 3", "search-default-dialect=2", `search-min-stem-len "4"`},
		{"search-default-dialect 2; search-memory 1gb; search-default-scorer bm25std", "search-default-dialect=2 search-memory=1gb", ""},
		{"search-timeout 500; search-on-timeout return", "", "never cuts a result short: search-on-timeout, search-timeout"},
		{"search-default-scorer TFIDF", "", "results may differ"},
		{"loadmodule /m/rejson.so", "", ""},
	} {
		got := translateLines(t, c.text)
		require.NoError(t, errors.Join(got.Errors...))
		var flags []string
		for name, v := range got.Flags {
			flags = append(flags, name+"="+v.Text)
		}
		slices.Sort(flags)
		notes := strings.Join(got.Notes, "\n")
		if strings.Join(flags, " ") != c.flags || !strings.Contains(notes, c.note) || (notes == "") != (c.note == "") {
			t.Errorf("%s: got %q and the notes %q, want %q and %q", c.text, flags, notes, c.flags, c.note)
		}
	}
}

func TestTranslateKeepsFilesAndUsers(t *testing.T) {
	got := translateLines(t, "dir d; dbfilename r; appendfilename f; appenddirname a; appendonly YES; user a on; user b off")
	require.Equal(t, got.Files, Files{Dir: "d", Dump: "r", AppendFile: "f", AppendDir: "a", AppendOnly: true})
	require.Equal(t, got.Users, "user a on\nuser b off\n")
}

// A directive that may restrict access is never skipped, and its error does not show a password.
func TestTranslateRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"requirepasssecret":                       "unknown",
		"config other":                            "unknown",
		"requirepass secret word":                 "has 2",
		`requirepass secret; requirepass ""`:      "would remove the password",
		"hz 10 requirepass secret":                "other words",
		`save "requirepass secret"`:               "other words",
		`logfile "--requirepass secret"`:          "other words",
		"loadmodule rejson.so requirepass secret": "a line of its own",
		"loadmodule auth.so":                      "no modules",
		`user a ">secret word"`:                   "white space",
		"user a +nonsense":                        `f:1: "user"`,
		"replicaof host 1":                        "can't be a replica",
		"cluster-announce-port 1":                 "--announce",
		"tls-protocols TLSv1.3":                   "accepts both",
		"rename-command a b,c":                    "without a comma",
		"bind":                                    "needs an address",
		"sentinel monitor m":                      "can't monitor",
	} {
		err := errors.Join(translateLines(t, text).Errors...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	require.Equal(t, len(translateLines(t, strings.Repeat("x;", 2*maxErrors)).Errors), maxErrors)
}

func TestCutPersistence(t *testing.T) {
	const defaults = "3600 1 300 100 60 10000"
	for _, c := range []struct {
		text, rules string
		appendOnly  bool
		notes, rest int
	}{
		{text: "port 1; appendonly YES", rules: defaults, appendOnly: true, rest: 1},
		{text: `save 1 0; save "3 4 5 6"; appendonly yes; appendonly no`, rules: "1 0 3 4 5 6"},
		{text: `save 1 2; save ""`},
		{text: `save 1 2; save '""'; save 3 4`, rules: "3 4"},
		{text: "save 1; save 0 1; save 1 -1", rules: defaults, notes: 3},
		{text: "save 1 2 requirepass x", rules: defaults, rest: 1},
	} {
		p, rest := CutPersistence(parseLines(t, c.text))
		if p.Rules.String() != c.rules || p.AppendOnly != c.appendOnly || len(p.Notes) != c.notes || len(rest) != c.rest {
			t.Errorf("got %+v and %v, want %+v", p, rest, c)
		}
	}
}
