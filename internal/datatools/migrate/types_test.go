package migrate_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runLines runs commands in database 0. They are separated by semicolons or newlines. In an argument, ~~
// stands for a space and \n for a newline.
func (s *server) runLines(lines string) {
	s.t.Helper()
	for line := range strings.FieldsFuncSeq(lines, func(r rune) bool { return r == ';' || r == '\n' }) {
		var words []any
		for word := range strings.FieldsSeq(line) {
			words = append(words, strings.NewReplacer("~~", " ", `\n`, "\n").Replace(word))
		}
		if err := s.db(0).Do(s.t.Context(), words...).Err(); err != nil && err != redis.Nil {
			s.t.Fatalf("%s: %v", line, err)
		}
	}
}

// everyType has what fillCollections lacks. One pending entry has been deleted from its stream.
const everyType = `SET string v EX 100000; SETBIT bitmap 100 1; PFADD hll a b c; GEOADD geo 13.36 38.11 Palermo 15.08 37.5 Catania
XADD events 1-1 a 1; XADD events 2-1 a 2 b 3; XADD events 3-1 a 4; XADD events 4-1 a 5; XGROUP CREATE events g 0; XGROUP CREATE events idle $
XREADGROUP GROUP g ann COUNT 2 STREAMS events >; XREADGROUP GROUP g bob COUNT 1 STREAMS events >; XCLAIM events g bob 0 1-1; XDEL events 2-1
XGROUP CREATE empty g $ MKSTREAM
FUNCTION LOAD #!lua~~name=first\nredis.register_function('one',function()return(1)end)`

// describeStream returns what a client sees of a stream, without times.
func (s *server) describeStream(key string) string {
	ctx, db := s.t.Context(), s.db(0)
	text := fmt.Sprint(db.XRange(ctx, key, "-", "+").Val())
	for _, g := range db.XInfoGroups(ctx, key).Val() {
		text += fmt.Sprint("\n", g.Name, " ", g.Consumers, " ", g.LastDeliveredID)
		for _, p := range db.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: key, Group: g.Name, Start: "-", End: "+", Count: 10_000}).Val() {
			text += fmt.Sprint(" ", p.ID, ":", p.Consumer, ":", p.RetryCount)
		}
	}
	return text
}

func TestEveryTypeIsCopiedAndCompared(t *testing.T) {
	withEachMethod(t, testEveryTypeIsCopiedAndCompared)
}

func testEveryTypeIsCopiedAndCompared(t *testing.T, by method) {
	source, store := startPair(t)
	source.runLines(everyType)
	source.runLines("EVAL for~~i=1,1100~~do~~redis.call('XADD','long',i..'-0','n',i)end 0")
	source.runLines("XGROUP CREATE long g 0; XREADGROUP GROUP g ann COUNT 1050 STREAMS long >")
	m := newMigration(t, source.addr, store.addr, by).start().awaitSync()
	source.runLines(`XACK events g 3-1; XREADGROUP GROUP g eve STREAMS long >; PFADD hll d
FUNCTION LOAD #!lua~~name=second\nredis.register_function('two',function()return(2)end); FUNCTION DELETE first`)
	if r := m.cutOver(); r.Libraries != 1 || store.do(0, "FCALL two 0") != "2" {
		t.Errorf("%+v", r)
	}
	for _, key := range []string{"events", "empty", "long"} {
		if want, got := source.describeStream(key), store.describeStream(key); got != want {
			t.Errorf("the stream %s is\n%.300s\nwant\n%.300s", key, got, want)
		}
	}
	m.verify(7)
	store.runLines(`XCLAIM events g ann 0 1-1; XACK long g 7-0; XGROUP SETID empty g 5-5; PFADD hll e; GEOADD geo 13.36 38.12 Palermo; FUNCTION FLUSH`)
	m.verify(2, "5 keys with a different value")
	if v, err := m.Verify(t.Context()); err != nil || !slices.Equal(v.Libraries, []string{"second"}) {
		t.Error(v, err)
	}
}

// TestFieldExpiryFromAnotherStore: the Redis of the tests has no field expiry.
func TestFieldExpiryFromAnotherStore(t *testing.T) {
	t.Parallel()
	source, store := startStore(t, embed.RouterConfig{}), startStore(t, embed.RouterConfig{})
	source.do(0, "HSET large%s", numbered(" f%[1]d %[1]d", 1100))
	source.runLines(`HSET small a 1 b 2 c 3; HEXPIREAT small 4000000000 FIELDS 1 a; HEXPIREAT large 4000000000 FIELDS 2 f1 f2`)
	m := newMigration(t, source.addr, store.addr, replicating).start().awaitSync()
	source.do(0, "HPEXPIRE small 300 FIELDS 1 b")
	m.awaitSync()
	require.Eventually(t, "the field to expire", func() bool { return source.do(0, "HLEN small") == "2" && store.do(0, "HLEN small") == "2" })
	source.runLines("HSET small d 4; HEXPIREAT large 4000000100 FIELDS 1 f2") // the expiry was no client's write
	m.cutOver()
	if got := store.do(0, "HEXPIRETIME large FIELDS 3 f1 f2 f3"); !regexp.MustCompile(`^\[400000000. 400000010. -1]$`).MatchString(got) {
		t.Error(got)
	}
	m.verify(2)
	store.runLines("HPERSIST small FIELDS 1 a; HEXPIREAT large 4000000005 FIELDS 1 f1")
	m.verify(0, "2 keys with a different expiry")
}

// everyWrite has each write command of Redis 7.0 in the forms that it propagates differently.
const everyWrite = `SET s1 a; SET s2 a NX; SET s2 b XX GET; SET s3 a EX 100000; SET s3 b KEEPTTL; SETEX s4 100000 a; PSETEX s5 100000000 a; SETNX s6 a
GETSET s6 b; MSET s7 1 s8 2; MSETNX s9 1 s10 2; APPEND s1 b; SETRANGE s1 5 c; INCR s7; INCRBY s7 5; DECR s8; DECRBY s8 3; INCRBYFLOAT s9 0.1
GETEX s1 EX 100000; GETEX s4 PERSIST; GETEX s2 PXAT 1; GETDEL s10; SETBIT b1 9 1; BITFIELD b2 INCRBY u8 0 7; BITOP OR b3 b1 b2; BITOP NOT b4 b1
EXPIRE s7 100000 NX; PEXPIRE s7 200000000 GT; EXPIREAT s8 4000000000; PEXPIREAT s8 3999999999000 LT; PERSIST s5; SET gone 1; EXPIRE gone -1
MSET k1 1 k2 2 k3 3 k4 4 k5 5; DEL k1 none; UNLINK k2; RENAME k3 k6; RENAMENX k4 k7; COPY k5 k8; COPY k5 k5 DB 1; MOVE k6 1; PUBLISH channel text
RPUSH l1 a b c d e f g h i j k l m n o p; LPUSH l1 z; LPUSHX l1 y; RPUSHX l1 x; LINSERT l1 BEFORE c 0; LSET l1 1 w; LREM l1 1 d; LTRIM l1 1 -1; LPOP l1
RPOP l1 2; BLPOP l1 1; BRPOP l1 1; LMPOP 1 l1 LEFT COUNT 2; BLMPOP 1 1 l1 RIGHT; LMOVE l1 l2 LEFT RIGHT; BLMOVE l1 l2 LEFT LEFT 1; RPOPLPUSH l1 l2
BRPOPLPUSH l1 l2 1; HSET h a 1 b 2; HMSET h c 3; HSETNX h d 4; HINCRBY h a 2; HINCRBYFLOAT h b 0.5; HDEL h c
SADD e1 1 2 3 4 5 6 7 8; SADD e2 7 8 9; SREM e1 1; SMOVE e1 e2 2; SUNIONSTORE e3 e1 e2; SINTERSTORE e4 e1 e2; SDIFFSTORE e5 e1 e2; SPOP e3; SPOP e3 2; SPOP e4 9
ZADD z1 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i 10 j 11 k 12 l; ZADD z1 GT CH 20 a; ZADD z1 INCR 0.1 b; ZINCRBY z1 0.2 c; ZREM z1 d; ZADD z2 0 a 0 b 0 c
ZUNIONSTORE z3 2 z1 z2 WEIGHTS 1.1 2; ZINTERSTORE z4 2 z1 z2 AGGREGATE MAX; ZDIFFSTORE z5 2 z1 z2; ZRANGESTORE z6 z1 0 2; ZREMRANGEBYLEX z2 [a [a
ZREMRANGEBYRANK z1 0 0; ZREMRANGEBYSCORE z1 5 5; ZPOPMIN z1; ZPOPMAX z1 2; BZPOPMIN z1 1; BZPOPMAX z1 1; ZMPOP 1 z3 MIN COUNT 2; BZMPOP 1 1 z3 MAX
PFADD p1 a b; PFADD p2 c; PFCOUNT p1; PFMERGE p3 p1 p2; PFCOUNT p3; MSET w_7 2 w_8 1; SORT e2 DESC STORE o1; SORT e2 BY w_* GET # GET w_* STORE o2
GEOADD g 13.36 38.11 a 15.08 37.5 b; GEOSEARCHSTORE g1 g FROMMEMBER a BYRADIUS 500 km; GEORADIUS g 15 37 500 km STORE g2
GEORADIUSBYMEMBER g a 500 km STOREDIST g3
XADD x * a 1; XADD x MAXLEN ~ 5 * a 2; XADD y 1-1 a 1; XADD y 1-* a 2; XADD y NOMKSTREAM 2-0 a 3; XADD y MINID 1-2 3-0 a 4; XADD y 4-0 a 5; XADD y 5-0 a 6
XGROUP CREATE y g 0; XGROUP CREATE y h $ ENTRIESREAD 6; XGROUP CREATE y i 0; XGROUP DESTROY y i; XGROUP CREATECONSUMER y g ann; XGROUP CREATE m g $ MKSTREAM
XREADGROUP GROUP g ann COUNT 4 STREAMS y >; XREADGROUP GROUP g bob NOACK STREAMS y >; XACK y g 1-2; XCLAIM y g bob 0 2-0 IDLE 5; XDEL y 3-0
XAUTOCLAIM y g eve 0 3-0; XGROUP DELCONSUMER y g ann; XGROUP SETID y h 2-0; XTRIM y MAXLEN 2; XSETID y 9-0; XADD t 1-0 a 1; XTRIM t MINID ~ 5
EVAL redis.call('INCR','script')redis.call('SELECT',1)redis.call('RPUSH','script',redis.call('TIME')[2]) 0
EVAL redis.call('RESTORE','restored',100000000,redis.call('DUMP','z5')) 0
FUNCTION LOAD #!lua~~name=lib\nredis.register_function('f',function()redis.call('INCR','function')end); FCALL f 0`

// notReplayed are the write commands that everyWrite lacks. Other tests have the first three; the others
// serve resharding and debugging.
var notReplayed = strings.Fields("flushall flushdb swapdb migrate restore-asking pfdebug")

// TestEveryPropagatedCommandIsApplied compares before the cutover, which would copy the keys of a refused
// command.
func TestEveryPropagatedCommandIsApplied(t *testing.T) {
	source, store := startPair(t)
	m := newMigration(t, source.addr, store.addr, replicating).start().awaitSync()
	source.runLines(everyWrite)
	v, err := m.awaitSync().Verify(t.Context())
	if err != nil || v.Equal != 49 || len(v.Differences) > 0 {
		t.Error(v, err)
	}
	if want, got := source.describeStream("y"), store.describeStream("y"); got != want {
		t.Errorf("the stream is\n%s\nwant\n%s", got, want)
	}
	m.notes.Range(func(text, _ any) bool { t.Error(text); return true })
	called := source.do(0, "INFO commandstats")
	for _, name := range source.db(0).CommandList(t.Context(), &redis.FilterBy{ACLCat: "write"}).Val() {
		if !strings.Contains(called, "cmdstat_"+name+":") && !slices.Contains(notReplayed, name) && !strings.HasPrefix(name, "function|") {
			t.Errorf("the test lacks %s", name)
		}
	}
}
