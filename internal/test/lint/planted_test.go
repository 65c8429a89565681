package lint

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// planted holds small trees with known violations. want is a substring of the single expected finding, or
// empty if none is expected.
var planted = []struct {
	name string
	find func(*tree) []finding
	path string
	text string
	want string
}{
	{"import upwards", checkImportDirection, "internal/coord/a.go", "package coord\nimport _ \"" + module + "/internal/server/store\"", "a.go:2: internal/coord must not import internal/server/store"},
	{"import upwards from a package below", checkImportDirection, "internal/coord/reqtable/a.go", "package table\nimport _ \"" + module + "/internal/transport/link/x\"", "must not import internal/transport/link/x"},
	{"import of a test rig", checkImportDirection, "embed/a.go", "package embed\nimport _ \"" + module + "/internal/test/sim\"", "embed must not import internal/test/sim"},
	{"import of an unknown package", checkImportDirection, "internal/newthing/a.go", "package newthing", "no layer"},
	{"import downwards", checkImportDirection, "internal/server/store/a.go", "package store\nimport _ \"" + module + "/internal/coord\"", ""},
	{"import of a lower layer's subpackage", checkImportDirection, "internal/coord/a.go", "package coord\nimport _ \"" + module + "/internal/kv/wire\"", ""},
	{"import upwards in a test", checkImportDirection, "internal/coord/a_test.go", "package coord\nimport _ \"" + module + "/internal/server/store\"", ""},

	{"goroutine", purity, "internal/coord/a.go", "package coord\nfunc f() { go f() }", "a go statement in a pure package"},
	{"channel type", purity, "internal/kv/wire/a.go", "package wire\ntype c chan int", "a channel in a pure package"},
	{"channel receive", purity, "internal/kv/wire/a.go", "package wire\nfunc f() { <-c }", "a channel receive"},
	{"channel send", purity, "internal/kv/wire/a.go", "package wire\nfunc f() { c <- 1 }", "a channel send"},
	{"select", purity, "internal/kv/a.go", "package kv\nfunc f() { select {} }", "a select"},
	{"clock", purity, "internal/kv/a.go", "package kv\nimport \"time\"\nvar _ time.Time", "must not import time: take the time as a parameter"},
	{"socket", purity, "internal/frontend/resp/a.go", "package resp\nimport _ \"net/http\"", "a driver owns the sockets"},
	{"lock", purity, "internal/coord/reqtable/a.go", "package table\nimport _ \"sync/atomic\"", "its driver holds the lock"},
	{"file", purity, "internal/server/replica/a.go", "package replica\nimport _ \"os\"", "a driver owns files"},
	{"reader", purity, "internal/frontend/resp/a.go", "package resp\nimport _ \"io\"", "byte slices"},
	{"log", purity, "internal/coord/a.go", "package coord\nimport _ \"log/slog\"", "the driver logs"},
	{"library", purity, "internal/coord/a.go", "package coord\nimport _ \"go.uber.org/zap\"", "depends only on the standard library"},
	{"random", purity, "internal/kv/placement/a.go", "package ring\nimport _ \"math/rand/v2\"", "or a seed"},
	{"impure package of ours", purity, "internal/coord/a.go", "package coord\nimport _ \"" + module + "/internal/sys/hostfs\"", "only pure packages"},
	{"hash", purity, "internal/kv/a.go", "package kv\nimport _ \"github.com/zeebo/xxh3\"", ""},
	{"goroutine in a test", purity, "internal/coord/a_test.go", "package coord\nfunc f() { go f() }", ""},
	{"goroutine in a driver", purity, "internal/router/a.go", "package router\nfunc f() { go f() }", ""},

	{"map range", mapOrder, "internal/coord/a.go", "package coord\ntype t struct{ m map[int]int }\nfunc f(x *t) {\n\tfor range x.m {}\n}", "a.go:4: a range over a map"},
	{"named map range", mapOrder, "internal/server/replica/a.go", "package replica\ntype m map[int]int\nfunc f(x m) { for k := range x { _ = k } }", "a range over a map"},
	{"range over map keys", mapOrder, "internal/coord/a.go", "package coord\nimport \"maps\"\nfunc f(x map[int]int) { for range maps.Keys(x) {} }", "a range over a map"},
	{"mark without reason", mapOrder, "internal/coord/a.go", "package coord\nfunc f(m map[int]int) {\n\tfor range m { //lint:order \n\t}\n}", "a range over a map"},
	{"mark with reason", mapOrder, "internal/coord/a.go", "package coord\nfunc f(m map[int]int) {\n\tfor range m { //lint:order only counted\n\t}\n}", ""},
	{"slice range", mapOrder, "internal/coord/a.go", "package coord\nfunc f(m []int) { for range m {} }", ""},
	{"map range elsewhere", mapOrder, "internal/router/a.go", "package router\nfunc f(m map[int]int) { for range m {} }", ""},

	{"type in a generic file", foreignTypeNames, "internal/datatools/dump/json_reader.go", "package dump\nvar _ = kv.TypeJSON", "kv.TypeJSON outside document*.go"},
	{"new type in a generic file", foreignTypeNames, "internal/kv/rdb/a.go", "package rdb\nvar _ = kv.TypeCuckoo", "outside cuckoo*.go"},
	{"type in its own file", foreignTypeNames, "internal/kv/rdb/cuckoo_reader.go", "package rdb\nvar _ = kv.TypeCuckoo", ""},
	{"basic type", foreignTypeNames, "internal/kv/rdb/a.go", "package rdb\nvar _ kv.Type = kv.TypeSortedSet", ""},

	{"no doc.go", packageDocs, "internal/kv/a.go", "// Package kv defines keys.\npackage kv", "no doc.go"},
	{"no comment", packageDocs, "internal/kv/doc.go", "package kv", "no doc.go"},
	{"no package name", packageDocs, "internal/kv/doc.go", "// Keys.\npackage kv", "must begin with \"Package kv "},
	{"package comment", packageDocs, "internal/kv/doc.go", "// Package kv defines keys. This and that.\npackage kv", ""},
	{"program", packageDocs, "services/router/main.go", "// Command router runs a router.\npackage main", ""},
	{"program without", packageDocs, "services/router/main.go", "// Router runs.\npackage main", "must begin with \"Command router "},

	{"document of a file that is gone", documentPaths, "docs/a.md", "see `internal/x/a.go`", "internal/x/a.go does not exist"},
	{"link to a file that is gone", documentPaths, "docs/a.md", "see [b](../b.md#c)", "b.md does not exist"},
	{"document of files that are there", documentPaths, "docs/a.md", "see `docs/*.md`, `docs/a.md`, [this](a.md#b) and [that](https://example.com/x)", ""},
	{"commands that no test runs", commandBlocks, "docs/recovery.md", "```sh\na\n```\n\n  ```console\n  $ a\n  ```", "recovery.md:5: no test runs"},
	{"commands that are run", commandBlocks, "README.md", "```sh\na\n```", ""},
	{"link to a heading that is gone", documentLinks, "docs/a.md", "# A\n[b](#b)", "no heading docs/a.md#b"},
	{"link to a heading of another document", documentLinks, "docs/a.md", "# A\n[b](../b.md#a)", "no heading b.md#a"},
	{"link to a heading that is there", documentLinks, "docs/a.md", "## The *router's* `x`-disk\n[b](a.md#the-routers-x-disk)", ""},

	{"long function", sizes, "internal/x/a.go", "package x\nfunc f() {" + strings.Repeat("\n", 100) + "}", "f has 101 lines"},
	{"longest function", sizes, "internal/x/a.go", "package x\nfunc f() {" + strings.Repeat("\n", 69) + "}", ""},
	{"long file", sizes, "internal/x/a.go", "package x" + strings.Repeat("\n", 601), "over 600 lines"},
	{"long test file", sizes, "internal/x/a_test.go", "package x" + strings.Repeat("\n", 401), ""},

	{"sleep", sleeps, "internal/x/a_test.go", "package x\nimport \"time\"\nfunc f() { time.Sleep(1) }", "a sleep in a test"},
	{"sleep in chaos", sleeps, "chaos/a_test.go", "package x\nimport \"time\"\nfunc f() { time.Sleep(1) }", ""},
	{"sleep outside tests", sleeps, "internal/x/a.go", "package x\nimport \"time\"\nfunc f() { time.Sleep(1) }", ""},

	{"short timeout", shortDurations, "internal/x/a_test.go", "package x\nfunc TestA() { <-time.After(29 * time.Second) }", "a_test.go:2: x.TestA has a duration below 30s"},
	{"short constant", shortDurations, "internal/x/a_test.go", "package x\nconst limit = (time.Minute / 4)", "x.limit has a duration"},
	{"duration with a variable", shortDurations, "internal/x/a_test.go", "package x\nfunc f(n time.Duration) { g(n * time.Millisecond) }", "x.f has a duration"},
	{"long timeout", shortDurations, "internal/x/a_test.go", "package x\nfunc TestA() { <-time.After(2 * 15_000 * time.Millisecond) }", ""},
	{"ticker", shortDurations, "internal/x/a_test.go", "package x\nfunc TestA() { <-time.Tick(time.Second) }", ""},
	{"duration in a bubble", shortDurations, "internal/x/a_test.go", "package x\nfunc TestA() { synctest.Test(t, func() { g(time.Second) }) }", ""},
	{"test of timing", shortDurations, "internal/x/a_test.go", "package x\n//test:timing\nfunc TestA() { g(time.Second) }", ""},
	{"marked duration", shortDurations, "internal/x/a_test.go", "package x\nvar parsed = time.Second //lint:duration a value", ""},
	{"duration mark without reason", shortDurations, "internal/x/a_test.go", "package x\nvar parsed = time.Second //lint:duration \n", "x.parsed has a duration"},
	{"duration outside tests", shortDurations, "internal/x/a.go", "package x\nconst limit = time.Second", ""},
	{"needless exemption", shortDurations, olderDurations, "# a comment\nx.TestA\n", "short-durations:2: x.TestA has no short duration"},

	{"machine's path", machineSpecificRefs, "docs/a.md", "see /wor" + "k/main", "one machine"},
	{"registry", machineSpecificRefs, "Makefile", "GOPROXY=https://pro" + "xy.golang.org", "one machine"},
	{"registry in go.sum", machineSpecificRefs, "go.sum", "pro" + "xy.golang.org", ""},
	{"likely path", machineSpecificRefs, "docs/a.md", "a/network/wo" + "rk/x", ""},
}

func TestPlanted(t *testing.T) {
	for _, p := range planted {
		t.Run(p.name, func(t *testing.T) {
			tree := newTree()
			require.NoError(t, tree.add(p.path, []byte(p.text)))
			found := p.find(tree)
			switch {
			case p.want == "" && len(found) > 0:
				t.Errorf("found %v, want nothing", found)
			case p.want != "" && (len(found) != 1 || !strings.Contains(found[0].String(), p.want)):
				t.Errorf("found %v, want one with %q", found, p.want)
			}
		})
	}
}
