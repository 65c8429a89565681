package difftest

import (
	"slices"
	"strconv"
	"testing"
)

// script returns an EVAL that runs one or two generated commands, without declaring their keys.
func (g *generator) script() []string {
	first, second := g.scriptCommand(), g.scriptCommand()
	n := strconv.Itoa(len(first))
	words := []string{"EVAL", "", "0"}
	kind := g.rng.Intn(5)
	if g.counted && kind == 2 {
		kind = 0 // Redis counts an error nested in the reply
	}
	switch kind {
	case 0:
		words[1] = "return redis.call(unpack(ARGV))"
		return append(words, first...)
	case 1:
		words[1] = "return redis.pcall(unpack(ARGV))"
		return append(words, first...)
	case 2:
		words[1] = "return {redis.call(unpack(ARGV, 1, " + n + ")), redis.pcall(unpack(ARGV, " + n + " + 1))}"
	case 3:
		words[1] = "local ok, e = pcall(redis.call, unpack(ARGV, 1, " + n + ")) return {ok, e, redis.call(unpack(ARGV, " + n + " + 1))}"
	case 4:
		words[1] = "local v = redis.pcall(unpack(ARGV, 1, " + n + ")) if type(v) == 'table' and v.err then return v end return {type(v), redis.call(unpack(ARGV, " + n + " + 1))}"
	}
	return append(append(words, first...), second...)
}

// scriptCommand returns a command that the store allows in scripts, which excludes LCS.
func (g *generator) scriptCommand() []string {
	words := g.plain()
	for words[0] == "LCS" {
		words = g.plain()
	}
	return words
}

// typicalScript is a common use of scripting, with sample calls. The scripts were written for this test.
// They use the same commands, arguments and replies as those of well-known libraries.
type typicalScript struct {
	name, source string
	calls        [][]string // numkeys, keys, arguments
}

var typicalScripts = []typicalScript{
	{"release a lock, as the Lock of redis-py, redsync and Laravel", `
local held = redis.call('get', KEYS[1])
if held and held == ARGV[1] then return redis.call('del', KEYS[1]) end
return held == false and -1 or 0`,
		[][]string{{"1", "lock", "other"}, {"1", "lock", "token"}, {"1", "lock", "token"}}},
	{"extend a lock by what is left, as the Lock of redis-py", `
if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
local left, wanted = redis.call('pttl', KEYS[1]), ARGV[2]
if left < 0 then return 0 end
if ARGV[3] == '0' then wanted = wanted + left end
return redis.call('pexpire', KEYS[1], wanted)`,
		[][]string{{"1", "lock", "other", "1000", "0"}, {"1", "lock", "token", "5000", "0"}, {"1", "lock", "token", "90000", "1"}}},
	{"take a lock or keep it, as redsync", `
if redis.call('get', KEYS[1]) == ARGV[1] then
	return redis.call('pexpire', KEYS[1], ARGV[2])
end
return redis.call('set', KEYS[1], ARGV[1], 'px', ARGV[2], 'nx') and 1 or 0`,
		[][]string{{"1", "lock", "token", "80000"}, {"1", "lock", "other", "80000"}, {"1", "nolock", "other", "80000"}}},
	{"take one of several places, as the ConcurrencyLimiter of Laravel", `
for i, taken in pairs(redis.call('mget', unpack(KEYS))) do
	if not taken then
		redis.call('set', KEYS[i], ARGV[1], 'ex', ARGV[2])
		return KEYS[i] .. ' ' .. i
	end
end`,
		[][]string{{"2", "slot1", "slot2", "a", "100"}, {"2", "slot1", "slot2", "b", "100"}, {"2", "slot1", "slot2", "c", "100"}}},
	{"count in a fixed window, as limits and Flask-Limiter", `
local n = redis.call('incrby', KEYS[1], ARGV[1])
if n == tonumber(ARGV[1]) then redis.call('expire', KEYS[1], ARGV[2]) end
return n`,
		[][]string{{"1", "now", "1", "100"}, {"1", "now", "1", "500"}, {"1", "now", "5", "500"}}},
	{"count in a sliding window of two counters, as limits and Flask-Limiter", `
local most, length, more = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local left = redis.call('pttl', KEYS[2])
if left > 0 and left < length then
	redis.call('rename', KEYS[2], KEYS[1])
	redis.call('set', KEYS[2], 0, 'px', left + length)
end
local before = tonumber(redis.call('get', KEYS[1]) or 0) * math.max(0, redis.call('pttl', KEYS[1])) / length
local now = tonumber(redis.call('get', KEYS[2]) or 0)
if math.floor(before) + now + more > most then return false end
if now == 0 then redis.call('set', KEYS[2], more, 'px', 2 * length) else redis.call('incrby', KEYS[2], more) end
return true`,
		[][]string{{"2", "before", "now", "3", "100000", "1"}, {"2", "before", "now", "3", "100000", "1"}, {"2", "before", "now", "3", "100000", "2"}, {"2", "before", "now", "9", "300000", "2"}}},
	{"number a job and keep it once, as Bull, whose jobs' keys are not declared", `
local number = redis.call('incr', KEYS[1])
local id = ARGV[2] == '' and tostring(number) or ARGV[2]
if redis.call('exists', ARGV[1] .. id) == 1 then return id end
redis.call('set', ARGV[1] .. id, cjson.encode({id, ARGV[3], cjson.decode(ARGV[4])}))
return {id, redis.call('get', ARGV[1] .. id)}`,
		[][]string{{"1", "id", "job:", "", "name", `{"a":[1,2.5,null]}`}, {"1", "id", "job:", "", "name", "[]"}, {"1", "id", "job:", "1", "name", "{}"}}},
	{"move a batch of due jobs one by one, as the schedulers of job queues", `
for i = 1, ARGV[1] do redis.call('zadd', KEYS[1], i, 'job' .. i) end
for _, job in ipairs(redis.call('zrangebyscore', KEYS[1], '-inf', math.huge)) do
	redis.call('lpush', KEYS[2], job)
	redis.call('zrem', KEYS[1], job)
end
return {redis.call('llen', KEYS[2]), redis.call('exists', KEYS[1])}`,
		[][]string{{"2", "scheduled", "queue", "2000"}}},
}

// RunScripts runs the typical scripts on the store at addr and on a real redis-server. The test fails if
// the replies or the resulting values differ.
func RunScripts(t *testing.T, addr string) {
	theirs := StartRedis(t)
	for _, u := range typicalScripts {
		t.Run(u.name, func(t *testing.T) {
			a, b := dial(t, addr), dial(t, theirs)
			list := []command{{words: []string{"FLUSHALL"}}, {words: []string{"SET", "lock", "token", "PX", "70000"}}}
			for _, args := range u.calls {
				list = append(list, command{words: append([]string{"EVAL", u.source}, args...)})
				for _, key := range []string{"lock", "nolock", "slot1", "slot2", "before", "now"} {
					list = append(list, command{words: []string{"GET", key}})
					if slices.Contains(args, key) { // the TTL of any other key only shows how long the script took
						list = append(list, command{words: []string{"PTTL", key}, rule: nearlyMs})
					}
				}
			}
			compare(t, a, b, list)
		})
	}
}
