// Command go runs the jobs for Go libraries: go-redis, redsync, and rueidis with client-side caching.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

var ctx = context.Background()

func main() {
	addr := "127.0.0.1:" + os.Args[len(os.Args)-1]
	db := redis.NewClient(&redis.Options{Addr: addr})
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		switch os.Args[1] {
		case "go-redis":
			transactions(db)
		case "redsync":
			locks(db)
		case "rueidis":
			cached(addr)
		}
		fmt.Println(".")
	}
}

func transactions(db *redis.Client) {
	show(db.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		tx.Set(ctx, "a", 1, time.Minute)
		tx.Incr(ctx, "a")
		tx.Get(ctx, "a")
		return nil
	}))
	err := db.Watch(ctx, func(tx *redis.Tx) error {
		db.Set(ctx, "a", 5, redis.KeepTTL)
		_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Incr(ctx, "a").Err() })
		return err
	}, "a")
	fmt.Println(err, db.Get(ctx, "a"), db.SetNX(ctx, "a", 1, time.Minute), db.GetDel(ctx, "a"), db.Get(ctx, "a").Err())
	show(db.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range 20 {
			p.SetEx(ctx, fmt.Sprint("key:", i), i, time.Minute)
		}
		return nil
	}))
	n := 0
	for it := db.Scan(ctx, 0, "key:1*", 3).Iterator(); it.Next(ctx); n++ {
	}
	fmt.Println(n, "keys")
	old := redis.NewClient(&redis.Options{Addr: db.Options().Addr, Protocol: 2, DB: 2, ClientName: "old"})
	defer old.Close()
	for _, c := range []*redis.Client{db, old} {
		fmt.Println(c.MSet(ctx, "b", "2", "c", "3"), c.MGet(ctx, "b", "none", "c"), c.SetArgs(ctx, "b", "9", redis.SetArgs{Mode: "NX", Get: true}))
		fmt.Println(c.ConfigGet(ctx, "databases"), c.ClientGetName(ctx), c.Command(ctx).Val()["get"].ReadOnly, c.DBSize(ctx))
	}
}

func show(cmds []redis.Cmder, err error) { fmt.Println(cmds, err) }

func locks(db *redis.Client) {
	pool := redsync.New(goredis.NewPool(db))
	// The reply timeout of redsync is a twentieth of the expiry.
	options := []redsync.Option{redsync.WithTries(1), redsync.WithExpiry(20 * time.Minute)}
	one, other := pool.NewMutex("job", options...), pool.NewMutex("job", options...)
	fmt.Println(one.Lock(), other.Lock() != nil)
	fmt.Println(one.Extend())
	fmt.Println(one.Unlock())
	fmt.Println(one.Unlock())
}

// cached reads a key twice, the second time from the client-side cache. Another client's write
// invalidates the entry.
func cached(addr string) {
	db, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer db.Close()
	other := redis.NewClient(&redis.Options{Addr: addr})
	defer other.Close()
	other.Set(ctx, "page", "old", 0)
	read := func() (string, bool) {
		r := db.DoCache(ctx, db.B().Get().Key("page").Cache(), time.Minute)
		text, _ := r.ToString()
		return text, r.IsCacheHit()
	}
	fmt.Println(read())
	fmt.Println(read())
	other.Set(ctx, "page", "new", 0)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
		if text, _ := read(); text == "new" {
			fmt.Println(text)
			return
		}
	}
	fmt.Println("nobody told that the key has changed")
}
