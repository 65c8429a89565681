package lua

import (
	"fmt"
	"strings"
	"testing"
)

// longRuns are programs that consume time in different ways.
var longRuns = map[string]string{
	"empty loop":         `while true do end`,
	"sum":                `local s = 0 for i = 1, 1e9 do s = s + i % 7 end`,
	"calls":              `local function f(x) return x end while true do f(1) end`,
	"recursion":          `local function f(n) if n == 0 then return 0 end return 1 + f(n - 1) end while true do f(100) end`,
	"strings":            `local s = '' for i = 1, 1e9 do s = 'x' .. i end`,
	"growing string":     `local s = 'x' while true do s = s .. 'x' end`,
	"doubled string":     `local s = 'x' while true do s = s .. s end`,
	"array":              `local t = {} for i = 1, 1e9 do t[i] = i end`,
	"sparse array":       `while true do local t = {} t[60000000] = 1 end`,
	"stack":              `local t = {} for i = 1, 10000 do t[i] = i end while true do t[#t] = nil t[#t + 1] = 1 end`,
	"map":                `local t = {} for i = 1, 1e9 do t['k' .. i] = i end`,
	"closures":           `while true do local x = function() return x end end`,
	"insert in front":    `local t = {} while true do table.insert(t, 1, 1) end`,
	"remove in front":    `local t = {} for i = 1, 1e5 do t[i] = i end while true do t[#t + 1] = table.remove(t, 1) end`,
	"patterns":           `while true do ('aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'):find('a-a-a-a-a-a-a-a-a-a-b') end`,
	"long pattern set":   `local s, p = ('a'):rep(1e5), '[' .. ('b'):rep(1e5) .. ']' while true do s:find(p) end`,
	"replacement":        `local s = ('a'):rep(1e5) while true do s:gsub('a', s) end`,
	"repeated":           `while true do local s = ('x'):rep(1e9) end`,
	"formats":            `while true do local s = ('%99d'):format(1) end`,
	"sort":               `local t = {} for i = 1, 1e4 do t[i] = (i * 7919) % 10007 end while true do table.sort(t, function(a, b) return a > b end) end`,
	"unpack":             `local t = {} for i = 1, 7000 do t[i] = i end while true do select('#', unpack(t)) end`,
	"caught errors":      `while true do pcall(error, 'x') end`,
	"caught limit":       `while true do pcall(function() while true do end end) end`,
	"long statement":     `while true do local x = 1` + strings.Repeat(" + 1", 100) + ` end`,
	"next over removed":  `local t = {} for i = 1, 1e4 do t['k' .. i] = i end for i = 1, 1e4 - 1 do t['k' .. i] = nil end while true do next(t) end`,
	"loading":            `while true do loadstring('') end`,
	"loading much":       `local s = ('x()'):rep(1e4) while true do loadstring(s) end`,
	"errors of a long":   `local f = loadstring(('x()'):rep(1e4)) while true do pcall(f) end`,
	"loading for ever":   `load(function() return 5 end)`,
	"concatenated table": `local t = {} for i = 1, 1e4 do t[i] = 'abc' end while true do table.concat(t) end`,
}

var testGlobals = Globals(nil)

func execute(t testing.TB, source string, limits Limits) (result Value, err *Error, limit Limit) {
	t.Helper()
	p, compileErr := Compile(source, "=test", nil, MaxFixedBytes)
	if compileErr != nil {
		t.Fatal(compileErr)
	}
	vm := NewVM(nil, 1)
	vm.Globals = testGlobals
	vm.SetLimits(limits)
	limit = vm.CatchLimit(func() { result, err = vm.Run(p) })
	return result, err, limit
}

func TestLimits(t *testing.T) {
	for name, source := range longRuns {
		if _, err, limit := execute(t, source, Limits{100_000, 8 << 20}); limit == "" {
			t.Errorf("%s: ended with %v, without reaching a limit", name, err)
		}
	}
}

// TestNesting runs programs that could overflow the Go stack, which would crash the process.
func TestNesting(t *testing.T) {
	for name, source := range map[string]string{
		"recursion":        `local function f() return 1 + f() end return f()`,
		"called table":     `local t = {} setmetatable(t, {__call = t}) t()`,
		"indexed table":    `local t = {} setmetatable(t, {__index = t}) return t.x`,
		"index function":   `local t t = setmetatable({}, {__index = function(_, k) return t[k] end}) return t.x`,
		"pcall of pcall":   `local function f() return pcall(f) end local ok, e = f() error('stack overflow')`,
		"replacing caller": `local function f(s) return (s:gsub('.', f)) end return f('a')`,
		"sorting caller":   `local function f() table.sort({1, 2}, f) end f()`,
		"text of a table":  `local t t = setmetatable({}, {__tostring = function() return tostring(t) end}) return tostring(t)`,
	} {
		if _, err, limit := execute(t, source, Limits{1_000_000, 64 << 20}); err == nil && limit == "" {
			t.Errorf("%s: no error", name)
		}
	}
	for _, source := range []string{
		"return " + strings.Repeat("(", 100_000) + "1" + strings.Repeat(")", 100_000),
		"return " + strings.Repeat("-", 1) + strings.Repeat("not ", 100_000) + "1",
		"return " + strings.Repeat("{", 100_000) + strings.Repeat("}", 100_000),
		"return 1" + strings.Repeat(" .. 1", 100_000),
		"return 1" + strings.Repeat("+1", 10_000),
		"f" + strings.Repeat("()", 10_000),
		strings.Repeat("do ", 100_000) + strings.Repeat("end ", 100_000),
	} {
		if _, err := Compile(source, "=test", nil, MaxFixedBytes); err == nil || err.Error() != "test:1: "+errSyntaxDepth {
			t.Errorf("%.20s: %v", source, err)
		}
	}
}

// A method call is the deepest link of a chain. The analysis of keys must reach the end of the longest that compiles.
func TestKeyAnalysisReachesTheDeepestNode(t *testing.T) {
	noKeys := func(string) (first, last, step int, ok bool) { return 0, 0, 0, true }
	for root, want := range map[string]bool{"x": true, "_G": false} {
		p, err := Compile("return "+root+strings.Repeat(":f()", maxTreeDepth-10), "=test", noKeys, MaxFixedBytes)
		if err != nil || p.UsesOnlyKeys() != want {
			t.Errorf("%s: %v", root, err)
		}
	}
}

func TestCodeTakesTheMemoryOfItsTree(t *testing.T) {
	const room = 37 << 20 // that of a full container of 128 MiB
	var calls strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&calls, "redis.call('SET', 'key:%d', ARGV[1])\n", i)
	}
	for name, source := range map[string]string{
		"statements": calls.String(),
		"function":   "local function run()\n" + calls.String() + "end",
		"table":      "return {" + strings.ReplaceAll(calls.String(), "\n", ",") + "}",
	} {
		if _, err := Compile(source, "=test", nil, room); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := Compile(source, "=test", nil, room/4*3); err == nil || !strings.Contains(err.Error(), "memory limit") {
			t.Errorf("%s, in less room than its tree: %v", name, err)
		}
	}
	if _, err := Compile(calls.String()+strings.Repeat("redis.call('GET', KEYS[1])\n", 20_000), "=test", nil, MaxFixedBytes); err == nil ||
		!strings.Contains(err.Error(), "too large") {
		t.Errorf("code that an earlier release can't load: %v", err)
	}
}

// BenchmarkOperation measures the time of an operation, which should be at most about 100 ns. To run:
//
//	go test -run - -bench Operation ./internal/command/script/lua
func BenchmarkOperation(b *testing.B) {
	for name, source := range longRuns {
		b.Run(strings.ReplaceAll(name, " ", "-"), func(b *testing.B) {
			p, _ := Compile(source, "=test", nil, MaxFixedBytes)
			steps := int64(1)
			for b.Loop() {
				vm := NewVM(nil, 1)
				vm.Globals = testGlobals
				vm.SetLimits(Limits{Steps: 500_000})
				vm.CatchLimit(func() { _, _ = vm.Run(p) })
				steps += vm.Steps()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(steps), "ns/operation")
		})
	}
}
