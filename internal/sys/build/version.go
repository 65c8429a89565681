package build

import (
	"runtime/debug"
	"strings"
)

// Release is the current release, or the upcoming one with the suffix -dev. It is defined only here. A
// release commit removes -dev, and is tagged "v" + Release.
const Release = "0.8.0"

// Set by the linker when the build has no VCS information, as in an image build.
var commit, date string

// Version returns the release, with the commit and its time if known: "1.2.0 (commit 0123456789ab,
// 2026-12-17T18:45:12Z)".
func Version() string {
	if commit != "" {
		return formatVersion(commit, date)
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Release
	}
	return fromInfo(info)
}

// commitLength is the length of an abbreviated commit hash, as in Go pseudo-versions.
const commitLength = 12

// fromInfo formats the go command's build information: the VCS state after go build, or the module's
// pseudo-version after go install of a commit.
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
	return formatVersion(revision, settings["vcs.time"])
}

func formatVersion(commit, date string) string {
	return Release + " (commit " + commit + ", " + date + ")"
}
