package lua

import (
	"strings"
	"testing"
)

// TestLanguage covers language features that the comparison with a real Redis (internal/test/difftest) is
// unlikely to reach.
func TestLanguage(t *testing.T) {
	for source, want := range map[string]any{
		`return 2^53`:                            9007199254740992.0,
		`return 'a' .. 2^53 .. 0.1 .. 1e14 .. 5`: "a9.007199254741e+150.11e+145",
		`return -7 % 3`:                          2.0,
		`local a, b = 1 return b == nil and a`:   1.0,
		`local f = {} for i = 1, 2 do f[i] = function() i = i + 1 return i end end f[1]() return f[1]() .. f[2]()`:                                              "33",
		`local s = '' for k, v in pairs({'a', 'b', x = 1, y = 2}) do s = s .. k .. v end return s`:                                                              "1a2bx1y2",
		`local t = {1, 2, 3, x = 1, y = 2} for k in pairs(t) do t[k] = nil end return next(t)`:                                                                  nil,
		`local t = {} t[3] = 3 t[2] = 2 t[1] = 1 return #t`:                                                                                                     3.0,
		`local t = {1, 2, 3} t[2] = nil t[3] = nil return #t`:                                                                                                   1.0,
		`local n = 0 repeat local done = n > 2 n = n + 1 until done return n`:                                                                                   4.0,
		`local ok, e = pcall(function() local x = nil return x.y end) return e`:                                                                                 "test:1: attempt to index local 'x' (a nil value)",
		`local t = setmetatable({}, {__index = function(_, k) return k .. '!' end}) return t.a`:                                                                 "a!",
		`return (('a,b,,c'):gsub(',', ';', 2))`:                                                                                                                 "a;b;,c",
		`return ('%5.1f|%-4s|%03d|%x'):format(3.14159, 'ab', 7, 255)`:                                                                                           "  3.1|ab  |007|ff",
		`return select('#', ('k=v'):match('(%w)=(%w)'))`:                                                                                                        2.0,
		`local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) return table.concat(t)`:                                                             "321",
		`local i = 0 return load(function() i = i + 1 return ({'return ', '...'})[i] end)(7)`:                                                                   7.0,
		`return select(2, load(function() return {} end))`:                                                                                                      "test:1: reader function must return a string",
		`return select(2, load(function() error('x', 0) end))`:                                                                                                  "x",
		`return select(2, loadstring('\nx = =', '=mine'))`:                                                                                                      "mine:2: unexpected symbol near '='",
		`return select(2, loadstring('return (\nnext'))`:                                                                                                        `[string "return (..."]:2: ')' expected (to close '(' at line 1) near '<eof>'`,
		`return select(2, pcall(loadstring('x()')))`:                                                                                                            `[string "x()"]:1: Script attempted to access nonexistent global variable 'x'`,
		`return loadstring(string.dump(function() end))`:                                                                                                        nil,
		`local f = 1 local f = function() return f end return f()`:                                                                                              1.0,
		`local function f(n) return n > 0 and f(n - 1) or 'end' end return f(2)`:                                                                                "end",
		`local t = {1, 2, 3} table.insert(t, 2, nil) return t[2] == nil and t[3] .. t[4] .. #t`:                                                                 "234",
		`local m = {__lt = function(a, b) return #a < #b end} local a, b = setmetatable({}, m), setmetatable({1}, m) return a <= b and a <= a and not (a >= b)`: true,
		`local n = 0/0 return n == n or n <= n or n >= n or not (n ~= n) or 1 == '1'`:                                                                           false,
		`local a = '2' local b = a + 1 local function f() b = b * 2 end return b + (f() or b) - -a`:                                                             14.0,
		`local t = {1, 2} local i = 0.5 t[i + 1] = 'x' t[i * 2] = 'y' return t[1] .. t[1.5] .. t[2]`:                                                            "yx2",
		`local function f(a, b) local c = b return c end f(1, 2) return f(1)`:                                                                                   nil,
		`local t, s = {}, '' for i = 1, 12 do t['k' .. i] = i end t.k2 = nil for _, v in pairs(t) do s = s .. v end return s .. t.k1`:                           "134567891011121",
		`return tostring({}) ~= tostring({})`:                                                                                                                   true,
	} {
		got, err, limit := execute(t, source, Limits{100_000, 1 << 20})
		if err != nil || limit != "" {
			t.Errorf("%s: error %v, limit %q", source, err, limit)
		} else if !rawEqual(got, valueOf(want)) {
			t.Errorf("%s: %v, want %v", source, got, want)
		}
	}
}

func valueOf(v any) Value {
	switch v := v.(type) {
	case float64:
		return Number(v)
	case string:
		return Constant(v)
	}
	return Value{o: v}
}

// Stored members are found by their encoded text, so the order of pairs must stay that of release 0.3.0.
func TestOrderOfPairs(t *testing.T) {
	for build, want := range map[string]string{
		`t = {z = 1, 'x', a = 1, nil, 'y'}`:         "1 3 z a ",
		`t.z, t.a = 1, 1`:                           "a z ",
		`t[3] = 1 t.z = 1 t[5] = 1 t[1] = 1`:        "1 3 z 5 ",
		`t[3] = 1 t.z = 1 t[2] = 1 t[1] = 1`:        "1 2 3 z ",
		`t.z = 1 t.a = 1 t.z = nil t.m = 1 t.z = 1`: "z a m ",
		`for i = 1, 12 do t[-i] = 1 end for i = 1, 11 do t[-i] = nil end t.a = 1 t[-1] = 1`: "-12 a -1 ",
	} {
		source := "local t, s = {}, '' " + build + " for k in pairs(t) do s = s .. k .. ' ' end return s"
		if got, _, _ := execute(t, source, Limits{}); got.String() != want {
			t.Errorf("%s: %q, want %q", build, got, want)
		}
	}
}

// Redis refuses or mangles these programs, but scripts that release 0.3.0 has stored may rely on them.
func TestLeniency(t *testing.T) {
	for _, source := range []string{
		";; return true", "if 1then return true end", "return type\n(1)", "local a" + strings.Repeat(", a", 300) + " return true",
		`return #('%s%c'):format('a\0b', 0) == 4`, `return ('a\0b'):gsub('\0', '') == 'ab'`, "return math.random(2^40, 2^41) >= 2^40",
	} {
		if got, err, _ := execute(t, source, Limits{}); !got.IsTrue() {
			t.Errorf("%s: %v, %v", source, got, err)
		}
	}
}

func TestTailCallsNeedNoStack(t *testing.T) {
	const source = `local function f(n, ...) if n == 0 then return ... end return f(n - 1, ...) end return f(1e5, true)`
	if got, err, limit := execute(t, source, Limits{Bytes: 64 << 10}); !got.IsTrue() {
		t.Errorf("error %v, limit %q", err, limit)
	}
}

// A script may be restarted, so it must give the same result on every run.
func TestDeterministic(t *testing.T) {
	const source = `local s = tostring({}) for i = 1, 5 do s = s .. math.random(100) .. ' ' end return s .. math.random()`
	first, _, _ := execute(t, source, Limits{1000, 10_000})
	if second, _, _ := execute(t, source, Limits{1000, 10_000}); !rawEqual(first, second) {
		t.Errorf("%v, and then %v", first, second)
	}
}

// All programs share the libraries, so none may modify them.
func TestSharedLibrariesAreReadOnly(t *testing.T) {
	for _, source := range []string{
		`string.len = 1`, `table.insert(string, 1)`, `table.insert(table, 1, 1)`, `rawset(math, 'pi', 3)`, `setmetatable(string, {})`,
		`_G.x = 1`, `getmetatable(_G).__index = nil`, `getmetatable('').__index = {}`, `getmetatable('').__add = 1`, `x = 1`, `loadstring('x = 1')()`, `function x() end`, `string.x.y = 1`,
	} {
		if _, err, _ := execute(t, source, Limits{1000, 10_000}); err == nil {
			t.Errorf("%s is allowed", source)
		}
	}
}

func TestArithmeticDoesNotAllocate(t *testing.T) {
	p, _ := Compile(`local s = 0 for i = 1, 10000 do if i > 5 then s = s + i % 7 * -i end end`, "=test", nil, MaxFixedBytes)
	if n := testing.AllocsPerRun(1, func() { NewVM(nil, 1).Run(p) }); n > 10 {
		t.Errorf("%v allocations", n)
	}
}
