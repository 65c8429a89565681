package resp

import "testing"

// Above maxmemory, commands that need memory are rejected as in Redis.
func TestMaxMemory(t *testing.T) {
	const oom = "OOM command not allowed when used memory > 'maxmemory'."
	r := newRig(nil)
	for _, c := range []struct {
		full       bool
		send, want string
	}{
		{false, "SET k v", "+OK"},
		{true, "SET k w", "-" + oom},
		{true, "APPEND k w", "-" + oom},
		{true, "GET k", "$1 v"},
		{true, "EXPIRE k 100", ":1"},
		{true, "DEL other", ":0"},
		{true, "MULTI", "+OK"},
		{true, "GET k", "-" + oom}, // a queued command needs memory too
		{true, "EXEC", "-EXECABORT Transaction discarded because of previous errors."},
		{true, "MULTI", "+OK"},
		{true, "DISCARD", "+OK"},
		{false, "MULTI", "+OK"},
		{false, "GET k", "+QUEUED"},
		{true, "EXEC", "*1 $1 v"},
		{false, "MULTI", "+OK"},
		{false, "SET k w", "+QUEUED"},
		{true, "EXEC", "-EXECABORT Transaction discarded because of: " + oom},
		{true, "EXEC", "-ERR EXEC without MULTI"},
		{true, `EVAL "return redis.pcall('set', KEYS[1], 1)['err']" 1 k`, "$55 " + oom},
		{true, `EVAL "return redis.call('get', KEYS[1])" 1 k`, "$1 v"},
		{true, `EVAL "redis.call('del', 'x') return redis.call('set', 'x', 1)" 0`, "+OK"},
		{true, `EVAL "#!lua flags=allow-oom\nreturn redis.call('set', 'x', 1)" 0`, "+OK"},
		{true, `EVAL "#!lua\nreturn 1" 0`, "-OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"},
		{false, "SET k w", "+OK"},
	} {
		r.host.full = c.full
		runExchanges(t, r, []exchange{{c.send, c.want}})
	}
}
