package script

import (
	"strings"
	"testing"
)

func TestWhichScriptsDeclareTheirKeys(t *testing.T) {
	for want, sources := range map[bool][]string{
		true: {
			`return 1`,
			`if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end`,
			`local a, b = KEYS[1], KEYS[2] redis.pcall('mset', a, tostring(1), b, ARGV[1] .. 'x')`,
			`for _, k in ipairs(KEYS) do redis.call('set', k, unpack(ARGV)) end return #KEYS`,
			`for i = 1, #KEYS do redis.call('incr', KEYS[i]) end`,
			`return redis.call('del', unpack(KEYS))`,
			`redis.call('bitop', ARGV[1], KEYS[1], KEYS[2])`,
			`return redis.error_reply(redis.call('time')[1])`,
			"#!lua flags=no-writes\nreturn redis.call('get', KEYS[1])",
		},
		false: {
			`redis.call('get', 'k')`,
			`redis.call('get', KEYS[1] .. ':x')`,
			`redis.call('get', KEYS[2] or 'k')`,
			`redis.call('get', ARGV[1])`,
			`redis.call('get', _VERSION) local _VERSION = KEYS[1]`,
			`redis.call(ARGV[1], KEYS[1])`,
			`redis.call('mset', KEYS[1], unpack(ARGV))`,
			`redis.call('bitop', unpack(ARGV))`,
			`local function f(...) redis.call('mset', KEYS[1], ...) end`,
			`redis.call('rename', KEYS[1], 'k')`,
			`redis.call('move', KEYS[1], 1)`,
			`redis.call('copy', KEYS[1], KEYS[2], 'db', 1)`,
			`redis.call('zunionstore', KEYS[1], 1, 'k')`,
			`redis.call('lmpop', 1, 'k', 'left')`,
			`redis.call('object', 'encoding', 'k')`,
			`redis.call('select', 1)`,
			`redis.call('flushdb')`,
			`redis.call('publish', KEYS[1], 'x')`,
			`local k = KEYS[1] k = 'x' redis.call('get', k)`,
			`local k = 'x' do local k = KEYS[1] end redis.call('get', k)`,
			`local k = KEYS[1] local function f(k) redis.call('get', k) end`,
			`local k = KEYS[1] for k = 1, 2 do redis.call('get', k) end`,
			`for i in ipairs(KEYS) do redis.call('get', i) end`,
			`local self = KEYS[1] local t = {} function t:f() redis.call('get', self) end t.f('k')`,
			`KEYS[1] = 'x' redis.call('get', KEYS[1])`,
			`table.insert(KEYS, 'x') redis.call('get', KEYS[1])`,
			`setmetatable(KEYS, {__index = ARGV}) redis.call('get', KEYS[1])`,
			`local KEYS = {'x'} redis.call('get', KEYS[1])`,
			`local f, t = ipairs(KEYS) t[1] = 'x' redis.call('get', KEYS[1])`,
			`local call = redis.call call('get', 'k')`,
			`local r = redis r.call('get', 'k')`,
			`pcall(redis.call, 'get', 'k')`,
			`redis['ca' .. 'll']('get', 'k')`,
			`redis:call('get', 'k')`,
			`_G.redis.call('get', 'k')`,
			`loadstring("redis.call('get', 'k')")()`,
			`local unpack = function() return 'k' end redis.call('get', unpack(KEYS))`,
			`(KEYS)[1] = 'x' redis.call('get', KEYS[1])`,
			`(redis.call)('get', 'k')`,
			`local function f(k) redis.call('get', k) k = KEYS[1] end`,
			`local k = KEYS[1] coroutine.wrap(function() k = 'x' end)() redis.call('get', k)`,
			`local arg = KEYS[1] local function f(...) redis.call('get', arg) end`,
			`for _, k in ipairs(KEYS) do k = 'x' redis.call('get', k) end`,
			`coroutine.wrap(function(t) t[1] = 'x' end)(KEYS) redis.call('get', KEYS[1])`,
		},
	} {
		for _, source := range sources {
			for _, source := range []string{source, strings.ReplaceAll(source, "redis", "server")} {
				if s, text := Compile([]byte(source)); text != "" || s.declaresKeys != want {
					t.Errorf("%.100s: error %q, want DeclaresKeys = %v", source, text, want)
				}
			}
		}
	}
}
