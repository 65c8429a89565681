package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// lastRelease has the sources of the last release, and its programs in the folder bin.
func lastRelease(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("DS_LAST_RELEASE")
	if dir == "" {
		t.Skip("make compat runs this")
	}
	return dir
}

func programsOf(release string) testbed.Binaries {
	return testbed.BinariesIn(filepath.Join(release, "bin"))
}

// Clients work on while a store of the last release is upgraded as the manual says, and while it
// goes back. So servers and routers of both meet, and open volumes that the others wrote.
//
// Once there is a new format of a volume or no common protocol, the way back has to end with the
// words by which an earlier program refuses it.
func TestUpgradeAndBack(t *testing.T) {
	old := programsOf(lastRelease(t))
	tellOf(t, old, func(s *story) {
		before := s.commands()
		s.exchangeServers(binaries)
		s.exchangeRouter(binaries)
		known := s.commands()
		for name := range before {
			if !known[name] {
				t.Errorf("the command %s is gone", name)
			}
		}
		s.exchangeRouter(old)
		s.exchangeServers(old)
	})
}

// commands are the names of those that the router knows, with their subcommands.
func (s *story) commands() map[string]bool {
	s.Helper()
	list, err := s.client.CommandList(s.ctx, nil).Result()
	must(s.T, err)
	if len(list) == 0 {
		s.Error("the router knows no command")
	}
	names := map[string]bool{}
	for _, name := range list {
		names[name] = true
	}
	return names
}

func (s *story) exchangeServers(b testbed.Binaries) {
	s.Helper()
	for i, p := range s.Servers {
		must(s.T, p.Stop())
		p.Binary = b.Server
		s.start(i)
		s.inSync()
	}
	s.progress()
}

func (s *story) exchangeRouter(b testbed.Binaries) {
	s.Helper()
	s.Disconnect()
	must(s.T, s.Router.Stop())
	s.Router.Binary = b.Router
	s.startRouter()
	s.progress()
	s.inSync()
}

// What people have written for the last release names flags, variables and metrics. Each is there still.
func TestNamesOfTheLastRelease(t *testing.T) {
	release := lastRelease(t)
	old := programsOf(release)
	for was, is := range map[string]string{old.Router: binaries.Router, old.Server: binaries.Server} {
		nothingGone(t, regexp.MustCompile(`--[a-z][a-z-]*`), help(t, was), help(t, is))
	}
	nothingGone(t, regexp.MustCompile(`\b(ds|DS)_\w+`), manual(t, release), manual(t, "../../.."))
}

func nothingGone(t *testing.T, names *regexp.Regexp, was, is string) {
	t.Helper()
	now := map[string]bool{}
	for _, name := range names.FindAllString(is, -1) {
		now[name] = true
	}
	all := names.FindAllString(was, -1)
	if len(all) == 0 {
		t.Errorf("the last release has no %v", names)
	}
	for _, name := range all {
		if !now[name] {
			t.Errorf("%s is gone", name)
		}
	}
}

func help(t *testing.T, program string) string {
	t.Helper()
	out, err := exec.Command(program, "--help").Output()
	must(t, err)
	return string(out)
}

// manual is the text of all documents.
func manual(t *testing.T, root string) (text string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	must(t, err)
	for _, file := range files {
		b, err := os.ReadFile(file)
		must(t, err)
		text += string(b)
	}
	return text
}
