package acl

import (
	"slices"
	"strings"
)

// unsupportedNames are the commands and categories of Redis and Valkey that the store does not implement. A
// rule may name them, so that the ACL files of those servers load. Any other unknown name is an error: a
// misspelled "-flushal" must not leave FLUSHALL allowed.
var unsupportedNames = strings.Fields(`
	@bloom @cms @cuckoo @graph @json @search @tdigest @timeseries @topk @vectorset
	blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin
	client|capa client|import-source client|unblock cluster|myshardid clusterscan
	command|getkeysandflags commandlog debug
	delifeq dump failover fcall fcall_ro geoadd geodist geohash geopos georadius georadius_ro
	georadiusbymember georadiusbymember_ro geosearch geosearchstore
	hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen
	hmget hmset hotkeys hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx
	hstrlen httl hvals lindex linsert llen lmove lmpop lolwut lpop lpos lpush lpushx lrange lrem lset ltrim
	memory|malloc-stats migrate module|load module|loadex module|unload msetex
	pfadd pfcount pfdebug pfmerge pfselftest psync replconf replicaof restore restore-asking
	rpop rpoplpush rpush rpushx sadd scard script|debug script|show sdiff sdiffstore sentinel sflush
	sinter sintercard sinterstore sismember slaveof smembers smismember smove sort sort_ro spop srandmember
	srem sscan sunion sunionstore swapdb sync trimslots
	vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim
	xack xackdel xadd xautoclaim xcfgset xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread
	xreadgroup xrevrange xsetid xtrim
	zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax
	zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex
	zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion
	zunionstore
	function|delete function|dump function|kill function|list function|load function|restore function|stats`)

// isUnsupported reports whether name, in lower case, is a command, subcommand or category that only other
// servers have. The commands of Redis modules have a dot in their names.
func isUnsupported(name string) bool {
	parent, _, _ := strings.Cut(name, "|")
	return slices.Contains(unsupportedNames, name) || slices.Contains(unsupportedNames, parent) ||
		strings.Contains(parent, ".") && !strings.HasPrefix(parent, "@")
}
