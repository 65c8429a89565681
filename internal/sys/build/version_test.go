package build

import (
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestFromInfo(t *testing.T) {
	const commit, date = "0123456789abcdef0123456789abcdef01234567", "2026-12-17T18:45:12Z"
	for _, c := range []struct{ how, version, revision, modified, want string }{
		{"go install of a release", "v1.2.0", "", "", ""},
		{"go install of a commit", "v0.0.0-20261217184512-0123456789ab", "", "", " (v0.0.0-20261217184512-0123456789ab)"},
		{"go build", "v1.2.0", commit, "false", " (commit 0123456789ab, " + date + ")"},
		{"go build of changed files", "v1.2.1-0.20261217184512-0123456789ab+dirty", commit, "true", " (commit 0123456789ab-dirty, " + date + ")"},
		{"go build without a repository", "(devel)", "", "", ""},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.version}}
		if c.revision != "" {
			info.Settings = []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}, {Key: "vcs.time", Value: date}, {Key: "vcs.modified", Value: c.modified}}
		}
		if got := fromInfo(info); got != Release+c.want {
			t.Errorf("%s: %q, want %q", c.how, got, Release+c.want)
		}
	}
}

// The changelog's first heading is this release, or "Unreleased" for a -dev version.
func TestChangelogAgrees(t *testing.T) {
	text := require.ReadFile(t, "../../../CHANGELOG.md")
	_, rest, _ := strings.Cut(string(text), "\n## ")
	heading, _, _ := strings.Cut(rest, "\n")
	want := Release
	if strings.HasSuffix(Release, "-dev") {
		want = "Unreleased"
	}
	if heading != want {
		t.Errorf("CHANGELOG.md begins with %q, and this is %s", heading, Release)
	}
}

// Every later heading is an earlier release, and names the commit that make compat builds.
func TestChangelogNamesCommits(t *testing.T) {
	changelog := string(require.ReadFile(t, "../../../CHANGELOG.md"))
	script := string(require.ReadFile(t, "../../../deploy/compat.sh"))
	release := regexp.MustCompile(`^(\S+) \(commit ([0-9a-f]{7})\)$`)
	for _, section := range strings.Split(changelog, "\n## ")[2:] {
		heading, _, _ := strings.Cut(section, "\n")
		match := release.FindStringSubmatch(heading)
		if match == nil || !strings.Contains(script, match[1]+":"+match[2]) {
			t.Errorf("the heading %q does not name a release and commit of deploy/compat.sh", heading)
		}
	}
}
