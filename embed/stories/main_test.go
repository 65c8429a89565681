package stories

import (
	"context"
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testContext bounds a whole test, which shares the cores with others.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 5*embedtest.Limit)
	t.Cleanup(cancel)
	return ctx
}

func start(t *testing.T) *embedtest.Cluster { return embedtest.New(t, embed.RouterConfig{}) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write sets five keys per home server and returns them.
func write(t *testing.T, c *embedtest.Cluster, word string) []embedtest.Pair {
	t.Helper()
	var pairs []embedtest.Pair
	for home := range 3 {
		for i := range 5 {
			pairs = append(pairs, set(t, c, 0, c.Key(0, home, i), fmt.Sprint(word, " ", home, " ", i)))
		}
	}
	return pairs
}

func set(t *testing.T, c *embedtest.Cluster, database int, key, value string) embedtest.Pair {
	t.Helper()
	check(t, c.Client(database).Set(testContext(t), key, []byte(value)))
	return embedtest.Pair{Database: database, Key: key, Value: []byte(value)}
}

func remove(t *testing.T, c *embedtest.Cluster, database int, key string) embedtest.Pair {
	t.Helper()
	_, err := c.Client(database).Delete(testContext(t), key)
	check(t, err)
	return embedtest.Pair{Database: database, Key: key}
}

func flushAll(t *testing.T, c *embedtest.Cluster) {
	t.Helper()
	db := redis.NewClient(&redis.Options{Addr: c.Router().ClientsAddr()})
	defer db.Close()
	check(t, db.FlushAll(testContext(t)).Err())
}

// copyOf returns the given server's replica from a DS WHY reply.
func copyOf(t *testing.T, w client.Why, server int) client.Copy {
	t.Helper()
	for _, c := range w.Copies {
		if c.Server == server {
			return c
		}
	}
	t.Fatalf("server %d holds no replica: %s", server, embedtest.Describe(w))
	return client.Copy{}
}
