package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/dump"
)

// Accounts have Balance each at first, and clients move money between them. Whatever else happens, the sum of
// all keys that hold money stays accountsTotal. They are in the databases 5 and 7.
const (
	accounts      = 300
	balance       = 1000
	accountsTotal = accounts * balance
)

var accountsIn = [...]int{5, 7}

// OpenAccounts makes them.
func OpenAccounts(ctx context.Context, addr string) error {
	db := redis.NewClient(&redis.Options{Addr: addr, DB: accountsIn[0]})
	defer db.Close()
	_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range accounts {
			p.Set(ctx, fmt.Sprint("account:", i), balance, 0)
		}
		return nil
	})
	return err
}

// MoveMoney is a client that moves money until the context ends: between accounts, databases and names of
// keys, by scripts and by transactions.
func MoveMoney(ctx context.Context, addr string, seed int) {
	db := redis.NewClient(&redis.Options{Addr: addr, DB: accountsIn[0], MaxRetries: -1, PoolSize: 1})
	defer db.Close()
	draw := rand.New(rand.NewPCG(uint64(seed), 0))
	account := func() string { return fmt.Sprint("account:", draw.IntN(accounts)) }
	purse := fmt.Sprint("purse:", seed)
	for i := 0; ctx.Err() == nil; i++ {
		n, from, to := int64(draw.IntN(9)), account(), account()
		if i%3 == 0 {
			_ = db.Eval(ctx, `redis.call("DECRBY", KEYS[1], ARGV[1]) redis.call("INCRBY", KEYS[2], ARGV[1])`, []string{from, to}, n).Err()
			continue
		}
		_, _ = db.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.DecrBy(ctx, from, n)
			if i%3 == 1 {
				p.Do(ctx, "SELECT", accountsIn[1])
				p.IncrBy(ctx, to, n)
				p.Do(ctx, "SELECT", accountsIn[0])
				return nil
			}
			next := fmt.Sprint("purse:", seed, ":", i)
			p.IncrBy(ctx, purse, n)
			p.Rename(ctx, purse, next)
			purse = next
			return nil
		})
	}
}

// CheckBackup demands that a backup has all the money, and that Redis would start on it.
func CheckBackup(path string) error {
	if n, err := moneyIn(path); n != accountsTotal || err != nil {
		return fmt.Errorf("the sum is %d, not %d, %v", n, accountsTotal, err)
	}
	out, err := exec.Command("redis-check-rdb", path).CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("redis-check-rdb: %w: %s", err, out)
	}
	return nil
}

// moneyIn is the sum of what a backup has. A key that is there twice is an error.
func moneyIn(path string) (sum int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	from, err := dump.Open(f)
	if err != nil {
		return 0, err
	}
	for seen := map[string]bool{}; ; {
		r, err := from.Next()
		if err == io.EOF {
			return sum, nil
		} else if err != nil {
			return sum, err
		}
		value, err := io.ReadAll(r.Value)
		if err != nil {
			return sum, err
		}
		name := fmt.Sprint(r.DB, " ", string(r.Key))
		if seen[name] {
			return sum, fmt.Errorf("%s is in the file twice", name)
		}
		seen[name] = true
		sum += money(r.DB, string(r.Key), string(value))
	}
}

// money is what a key holds, if it is an account.
func money(db int, key, value string) int {
	if db != accountsIn[0] && db != accountsIn[1] || !strings.HasPrefix(key, "account:") && !strings.HasPrefix(key, "purse:") {
		return 0
	}
	n, _ := strconv.Atoi(value)
	return n
}
