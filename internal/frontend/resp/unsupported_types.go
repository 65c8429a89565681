package resp

import (
	"slices"
	"strings"
)

// unsupportedTypes lists the Redis commands of the data types that the store does not implement. They
// are unknown commands like any other, but their error also names the type. Delete a type's entry
// when its commands are added.
var unsupportedTypes = []struct {
	name     string
	commands []string
}{
	{"list", strings.Fields(`blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush
		lpushx lrange lrem lset ltrim rpop rpoplpush rpush rpushx`)},
	{"hash", strings.Fields(`hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby
		hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset
		hsetex hsetnx hstrlen httl hvals`)},
	{"set", strings.Fields(`sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember
		smove spop srandmember srem sscan sunion sunionstore`)},
	{"sorted set", strings.Fields(`bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter
		zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore
		zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex
		zrevrangebyscore zrevrank zscan zscore zunion zunionstore`)},
	{"stream", strings.Fields(`xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup
		xrevrange xsetid xtrim`)},
	{"geospatial", strings.Fields(`geoadd geodist geohash geopos georadius georadius_ro georadiusbymember
		georadiusbymember_ro geosearch geosearchstore`)},
	{"HyperLogLog", strings.Fields(`pfadd pfcount pfmerge`)},
}

// unsupportedTypeNote returns the note for the unknown-command error of a command that belongs to an
// unsupported data type. It returns "" for any other name.
func unsupportedTypeNote(name []byte) string {
	if len(name) > maxCommandName {
		return ""
	}
	lower := strings.ToLower(string(name))
	for _, t := range unsupportedTypes {
		if slices.Contains(t.commands, lower) {
			return " (the " + t.name + " type is not supported)"
		}
	}
	return ""
}
