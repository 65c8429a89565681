package campaign

import (
	"fmt"
	"strconv"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// runAll is a script that runs the commands in ARGV. Each is preceded by its number of words.
var runAll = compileLua(`
local answers, at = {}, 1
while at < #ARGV do
	local to = at + ARGV[at]
	answers[#answers + 1] = redis.pcall(unpack(ARGV, at + 1, to))
	at = to + 1
end
return answers`)

// jobKey is the Lua expression for oracle.StringKey(n).
var jobKey = fmt.Sprintf("'c' .. string.char(%d + n %% %d)", oracle.StringKey(0)[1], oracle.StringKeys)

// jobScripts has the statements that are scripts. oracle/collection_strings.go has their models. Only
// swapvalues declares all its keys, so that nothing overtakes it.
var jobScripts = map[string]*script.Script{
	"addjob": compileLua(`
local length = redis.pcall('append', KEYS[1], '+')
local n = (tonumber(length) or 0) % ` + strconv.Itoa(oracle.StringKeys) + `
local job = ` + jobKey + `
return {length, redis.call('get', job), redis.pcall('append', job, ARGV[1]), KEYS[2] and redis.pcall('rpush', KEYS[2], ARGV[1] .. n)}`),
	"takejob": compileLua(`
local job = redis.pcall('lmove', KEYS[1], KEYS[2], 'left', 'right')
if type(job) ~= 'string' then return {job} end
local n = string.byte(job, -1)
return {job, redis.call('getdel', ` + jobKey + `)}`),
	"swapvalues": compileLua(`
local old = redis.call('set', KEYS[1], ARGV[1], 'get')
return {old, redis.call('set', KEYS[2], old or 'nil', 'get')}`),
}

func compileLua(source string) *script.Script {
	code, problem := script.Compile([]byte(source))
	if code == nil {
		panic(problem)
	}
	return code
}

// callLua returns a call of a script. Those of the words that are keys become KEYS, and the others follow
// args in ARGV.
func callLua(code *script.Script, db kv.DB, words, args []string) step.Statement {
	call := &script.Call{Script: code, Host: resp.NewScriptHost(collectionDatabases), DB: db, Args: args, Limits: script.DefaultLimits}
	p := step.Statement{Script: call}
	for _, word := range words {
		if word[0] == 'c' {
			call.Keys, p.Keys, p.DBs = append(call.Keys, word), append(p.Keys, []byte(word)), append(p.DBs, db)
		} else {
			call.Args = append(call.Args, word)
		}
	}
	return p
}
