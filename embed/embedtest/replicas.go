package embedtest

import (
	"context"
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
)

// Pair is a key and its expected value. A nil Value means that the key must not exist.
type Pair struct {
	Database int
	Key      string
	Value    []byte
}

func (c *Cluster) geometry() placement.Geometry {
	duplication := c.cfg.Duplication
	if duplication == 0 {
		duplication = 1
	}
	return placement.New(c.cfg.NumberOfServers, max(duplication, 0), 16)
}

// Key returns the i-th generated key (counting from 0) whose first replica is on server home. Use it to
// target a particular server. It assumes the initial layout, before any resize.
func (c *Cluster) Key(database, home, i int) string {
	g := c.geometry()
	for n := 0; ; n++ {
		key := fmt.Sprint("key-", n)
		if g.Home(kv.HashKey(kv.DB(database), []byte(key)).Partition()) != placement.Server(home) {
			continue
		}
		if i == 0 {
			return key
		}
		i--
	}
}

// Copies returns the servers that hold the replicas of a key, home server first. It assumes the initial
// layout, before any resize.
func (c *Cluster) Copies(database int, key string) []int {
	g, p := c.geometry(), kv.HashKey(kv.DB(database), []byte(key)).Partition()
	list := make([]int, g.Copies())
	for i := range list {
		list[i] = int(g.Server(p, i))
	}
	return list
}

// Why returns the placement and replica states of a key (DS WHY).
func (c *Cluster) Why(database int, key string) client.Why {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	why, err := c.Client(database).Why(ctx, key)
	if err != nil {
		c.t.Fatalf("DS WHY %s: %v", key, err)
	}
	return why
}

// Lose simulates silent data loss: it removes a key from the data directory of a stopped server, without
// the router's knowledge.
func (c *Cluster) Lose(server, database int, key string) {
	c.t.Helper()
	volume, err := valuelog.Open(c.Dir(server), valuelog.Options{})
	if err != nil {
		c.t.Fatal(err)
	}
	_, removed := volume.Remove(kv.DB(database), []byte(key))
	_, synced := volume.Sync()
	if err := errors.Join(removed, synced, volume.Close()); err != nil {
		c.t.Fatal(err)
	}
}

// AssertEverywhere checks that every replica of every pair holds the expected value. It compares the
// replicas with DS WHY, then reads the pairs with each server stopped in turn, so that with two replicas
// each one serves a read alone. It waits for the store to be in sync and converged before and after.
func (c *Cluster) AssertEverywhere(pairs ...Pair) {
	c.t.Helper()
	c.AwaitInSync()
	c.AwaitConverged()
	for _, p := range pairs {
		c.assertCopies(p)
		c.AssertReads(p)
	}
	for n := range c.servers {
		c.StopServer(n)
		c.AssertReads(pairs...)
		c.StartServer(n)
		c.AwaitInSync()
	}
	c.AwaitConverged()
}

// AssertReads checks that a client reads the expected value for each pair.
func (c *Cluster) AssertReads(pairs ...Pair) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	for _, p := range pairs {
		got, err := c.Client(p.Database).Fetch(ctx, p.Key)
		if p.Value == nil {
			if !errors.Is(err, client.ErrNoKey) {
				c.t.Errorf("%s of database %d is deleted, but reads %q, %v", p.Key, p.Database, got, err)
			}
		} else if err != nil || string(got) != string(p.Value) {
			c.t.Errorf("%s of database %d reads %.40q, %v; want %.40q", p.Key, p.Database, got, err, p.Value)
		}
	}
}

// assertCopies checks that all replicas hold the same record, of the expected kind, and that no hints are
// pending.
func (c *Cluster) assertCopies(p Pair) {
	c.t.Helper()
	why := c.Why(p.Database, p.Key)
	want, kinds := c.Copies(p.Database, p.Key), map[bool][]string{true: {"live"}, false: {"tombstone", "none"}}[p.Value != nil]
	ok := len(why.Copies) == len(want) && !why.Buffered
	for i := 0; ok && i < len(want); i++ {
		got, first := why.Copies[i], why.Copies[0]
		ok = got.Server == want[i] && !got.Owed && got.Kind != nil && contains(kinds, *got.Kind) &&
			equal(got.Version, first.Version) && equal(got.Checksum, first.Checksum) && equal(got.Kind, first.Kind)
	}
	if !ok {
		c.t.Errorf("%s of database %d: %s", p.Key, p.Database, Describe(why))
	}
}
