package build

import (
	"runtime/debug"
	"strings"
)

// Release is the release that this is, or with -dev the one that it becomes. It stands nowhere else:
// the commit that makes a release takes -dev away, and has the tag v and this.
const Release = "0.3.0-dev"

// Set by the linker where the compiler sees no repository, as in the build of an image.
var commit, date string

// Version names the release, and the commit with its time where that is known:
// "1.2.0 (commit 0123456789ab, 2026-12-17T18:45:12Z)".
func Version() string {
	if commit != "" {
		return name(commit, date)
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Release
	}
	return fromInfo(info)
}

// commitLength is what Go shows of a commit.
const commitLength = 12

// fromInfo reads what the go command noted: the repository's state after go build, the module's
// version after go install …@version, which of a commit has its time and name.
func fromInfo(info *debug.BuildInfo) string {
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	revision := settings["vcs.revision"]
	if module := info.Main.Version; revision == "" && strings.Count(module, "-") > 1 {
		return Release + " (" + module + ")"
	}
	if revision == "" {
		return Release
	}
	revision = revision[:min(len(revision), commitLength)]
	if settings["vcs.modified"] == "true" {
		revision += "-dirty"
	}
	return name(revision, settings["vcs.time"])
}

func name(commit, date string) string { return Release + " (commit " + commit + ", " + date + ")" }
