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

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
)

// The bank workload checks atomicity. Every account starts with the same balance, and clients transfer
// money between accounts. Whatever fails, the sum over all account and purse keys must remain
// accountsTotal.
const (
	accounts      = 300
	balance       = 1000
	accountsTotal = accounts * balance
)

var accountDatabases = [...]int{5, 7}

// OpenAccounts creates the accounts with their initial balance.
func OpenAccounts(ctx context.Context, addr string) error {
	db := redis.NewClient(&redis.Options{Addr: addr, DB: accountDatabases[0]})
	defer db.Close()
	_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range accounts {
			p.Set(ctx, fmt.Sprint("account:", i), balance, 0)
		}
		return nil
	})
	return err
}

// MoveMoney transfers money until ctx is done. It uses scripts and transactions, and moves money between
// accounts, databases and renamed keys.
func MoveMoney(ctx context.Context, addr string, seed int) {
	db := redis.NewClient(&redis.Options{Addr: addr, DB: accountDatabases[0], MaxRetries: -1, PoolSize: 1})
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
				p.Do(ctx, "SELECT", accountDatabases[1])
				p.IncrBy(ctx, to, n)
				p.Do(ctx, "SELECT", accountDatabases[0])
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

// CheckBackup checks that a backup contains exactly accountsTotal, and that redis-check-rdb, if installed,
// accepts it.
func CheckBackup(path string) error {
	if n, err := sumBackup(path); n != accountsTotal || err != nil {
		return fmt.Errorf("the backup's total is %d, want %d (error: %v)", n, accountsTotal, err)
	}
	out, err := exec.Command("redis-check-rdb", path).CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("redis-check-rdb: %w: %s", err, out)
	}
	return nil
}

// sumBackup returns the total money in a backup. A duplicate key is an error.
func sumBackup(path string) (sum int, err error) {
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
		} else if r.Value == nil { // a collection
			continue
		}
		if r.Type != kv.TypeString {
			continue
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
		sum += balanceOf(r.DB, string(r.Key), string(value))
	}
}

// balanceOf returns the value of an account or purse key, and 0 for other keys.
func balanceOf(db int, key, value string) int {
	if db != accountDatabases[0] && db != accountDatabases[1] || !strings.HasPrefix(key, "account:") && !strings.HasPrefix(key, "purse:") {
		return 0
	}
	n, _ := strconv.Atoi(value)
	return n
}
