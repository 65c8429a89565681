package stories

import (
	"errors"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// The store does not have these faults of other products. Each name is a report on GitHub.
func TestReportsOfOtherProducts(t *testing.T) {
	t.Parallel()
	c := start(t)
	db, ctx := rawClient(t, c), testContext(t)
	do := commandChecker(t, db)

	t.Log("redis#12998: entries that other consumers take do not prolong a timeout")
	do("XGROUP CREATE s g $ MKSTREAM", "OK")
	waiter, ended := rawClient(t, c), make(chan error, 1)
	go func() {
		ended <- waiter.Do(ctx, "XREADGROUP", "GROUP", "g", "a", "BLOCK", 200, "STREAMS", "s", ">").Err()
	}()
	const addAndTake = "redis.call('XADD', 's', '*', 'f', 'v') return redis.call('XREADGROUP', 'GROUP', 'g', 'b', 'STREAMS', 's', '>')"
	for len(ended) == 0 {
		check(t, db.Eval(ctx, addAndTake, []string{"s"}).Err())
	}
	if err := <-ended; !errors.Is(err, redis.Nil) {
		t.Errorf("the read ended with %v, want a timeout", err)
	}

	t.Log("dragonfly#8067: other kinds of waiters do not hide a consumer whose stream is deleted")
	pop := block(t, c, db, "BLPOP k 0", 1)
	do("XGROUP CREATE k g 0 MKSTREAM", "OK")
	block(t, c, db, "XREAD BLOCK 0 STREAMS k $", 2)
	consumer := block(t, c, db, "XREADGROUP GROUP g c BLOCK 0 STREAMS k >", 3)
	if do("DEL k", "1"); !strings.HasPrefix(consumer.read(t, 1), "-NOGROUP") {
		t.Error("the consumer got no NOGROUP")
	}
	do("RPUSH k v", "1")
	pop.want(t, "*2 $1 k $1 v")

	t.Log("valkey#2998: fields that have expired already leave no empty hash")
	expectReply(t, db, "HSETEX h EXAT 0 FIELDS 1 f v", "1")
	expectReply(t, db, "EXISTS h", "0")

	t.Log("kvrocks#1724, redis#15756: RESTORE keeps the key with an absolute TTL of 0, and with the greatest TTL")
	do("SET text v", "OK")
	payload := db.Dump(ctx, "text").Val()
	check(t, db.Do(ctx, "RESTORE", "zero", 0, payload, "ABSTTL").Err())
	check(t, db.Do(ctx, "RESTORE", "text", "9223372036854775807", payload, "REPLACE").Err())
	expectReply(t, db, "MGET zero text", "[v v]")
}
