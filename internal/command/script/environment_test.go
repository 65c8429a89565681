package script

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

func runAtLevel(s *Script, level kv.FormatLevel) string {
	reply, rejection := (&Call{Script: s, Level: level}).Run(&counterStore{})
	return rejection + reply.Text + string(reply.Bytes)
}

func TestGlobalsFollowTheFormatLevel(t *testing.T) {
	const marks, lacksMarks = "cjson.decode_array_with_array_mt(true) ", "attempt to call field"
	for _, c := range []struct{ source, earlier, newest string }{
		{"return redis.REDIS_VERSION .. ' ' .. bit.tohex(redis.REDIS_VERSION_NUM)", "7.4.2 00070402", "8.4.0 00080400"},
		{"return tostring(server == redis) .. server.call('get', 'k')", "true0", "true0"},
		{"server.call = nil", "readonly table", "readonly table"},
		{"return cjson.encode(cjson.decode('[[]]'))", "[{}]", "[{}]"},
		{marks + `return cjson.encode(cjson.decode('[[],{},{"a":[]}]'))`, lacksMarks, `[[],{},{"a":[]}]`},
		{marks + "local t = cjson.decode('[1]') t[1] = nil return cjson.encode(t)", lacksMarks, "[]"},
		{marks + "getmetatable(cjson.decode('[]')).x = 1", lacksMarks, "readonly table"},
		{marks + "return cjson.encode(cjson.new().decode('[]'))", lacksMarks, "{}"},
		{"local j = cjson.new() j.decode_array_with_array_mt(true) return j.encode(j.decode('[]'))", lacksMarks, "[]"},
		{"return cjson.encode(setmetatable({}, {__is_cjson_array = true}))", "{}", "[]"},
	} {
		s, text := Compile([]byte(c.source))
		require.Equal(t, text, "")
		for level, want := range map[kv.FormatLevel]string{kv.LevelDocuments: c.earlier, kv.LevelSites: c.newest} {
			if got := runAtLevel(s, level); !strings.Contains(got, want) {
				t.Errorf("%s at level %d: got %q, want %q", c.source, level, got, want)
			}
		}
	}
}

func TestLibraryThatLoadsWithServerNeedsTheLevel(t *testing.T) {
	source := strings.Replace(librarySource("l", "f"), "redis", "server", 1)
	_, text := CompileLibrary(source, kv.LevelDocuments, MaxCompilerBytes)
	require.Equal(t, strings.Contains(text, "'server'") && strings.Contains(text, "dsctl upgrade-format"), true)
	_, text = CompileLibrary(source+" fail()", kv.LevelDocuments, MaxCompilerBytes)
	require.Equal(t, strings.Contains(text, "upgrade-format"), false)
	_, text = CompileLibrary(source, kv.LevelSites, MaxCompilerBytes)
	require.Equal(t, text, "")
}

func TestLibrariesAreLoadedAgainAtANewLevel(t *testing.T) {
	c := NewCache(CacheBytes)
	source := "#!lua name=l\nlocal v = redis.REDIS_VERSION redis.register_function('f', function() return v end)"
	c.Restore(map[string]string{"ll": source}, kv.LevelDocuments)
	require.Equal(t, runAtLevel(c.Libraries().Find("f"), kv.LevelDocuments), "7.4.2")
	c.SetLevel(kv.LevelSites)
	require.Equal(t, runAtLevel(c.Libraries().Find("f"), kv.LevelSites), "8.4.0")
	delta := c.TakeDelta()
	require.Equal(t, delta.Empty(), true)
}
