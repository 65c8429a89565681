package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
)

func requireLoss(t *testing.T, c *embedtest.Cluster, when string, want bool) {
	t.Helper()
	out, notes, status := dsctl(c.Addr(), "status")
	if strings.Contains(out, "Data was lost") != want || want && status != exitNo {
		t.Fatalf("%s, status exits with %d: %s%s", when, status, out, notes)
	}
	out, notes, status = dsctl(c.Addr(), "loss")
	if want && status != exitNo || !want && status != exitOK {
		t.Fatalf("%s, loss exits with %d: %s%s", when, status, out, notes)
	}
}

func acknowledgeLoss(t *testing.T, c *embedtest.Cluster, cause string) {
	t.Helper()
	out, notes, status := dsctl(c.Addr(), "loss", "--acknowledge")
	if status != exitOK || !strings.Contains(out, cause) {
		t.Fatalf("status %d: %s%s", status, out, notes)
	}
}

func TestLossStaysUntilAcknowledged(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{})
	wipe := func(servers ...int) {
		c.StopServer(servers...)
		for _, n := range servers {
			c.WipeServer(n)
			c.StartServer(n)
		}
		c.AwaitInSync()
	}
	crashRouter := func() {
		c.KillRouter()
		c.StartRouter()
		c.AwaitInSync()
	}
	requireLoss(t, c, "in a new store", false)
	wipe(0)
	requireLoss(t, c, "after a refill", false)
	wipe(0, 1)
	requireLoss(t, c, "after the loss of both replicas", true)
	crashRouter()
	requireLoss(t, c, "after a restart", true)
	acknowledgeLoss(t, c, "The volume of server")
	crashRouter()
	requireLoss(t, c, "after the acknowledgement", false)
}

func TestLossOfOnlyReplica(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{NumberOfServers: 1, Duplication: embed.NoDuplication})
	do := func(args ...any) (any, error) {
		db := redis.NewClient(&redis.Options{Addr: c.Addr()})
		defer db.Close()
		return db.Do(t.Context(), args...).Result()
	}
	for _, value := range []string{"the older value", "the newer value"} {
		_, err := do("SET", "key", value)
		require.NoError(t, err)
	}
	c.AwaitConverged()
	c.StopAll()
	segment := filepath.Join(c.Dir(0), "0000000001.log")
	b, err := os.ReadFile(segment)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(segment, bytes.ReplaceAll(b, []byte("newer"), []byte("XXXXX")), 0o600))
	c.StartAll()
	got, err := do("GET", "key")
	if !redis.HasErrorPrefix(err, "ROTTEN") {
		t.Fatalf("the corrupt key is %v, %v", got, err)
	}
	requireLoss(t, c, "after a read of the corrupt key", true)
	acknowledgeLoss(t, c, "--salvage")

	c.StopAll()
	_, err = valuelog.Salvage(c.Dir(0), valuelog.Options{})
	require.NoError(t, err)
	c.StartAll()
	got, err = do("GET", "key")
	if err != redis.Nil {
		t.Fatalf("the dropped key is %v, %v", got, err)
	}
	requireLoss(t, c, "after the salvage", true)
}
