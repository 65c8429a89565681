package stories

import (
	"testing"

	"github.com/redis/go-redis/v9"
)

func TestAddrSurvivesRouterRestart(t *testing.T) {
	t.Parallel()
	c := start(t)
	addr := c.Addr()
	set(t, c, 0, "k", "v")
	c.StopRouter()
	c.StartAll()
	if c.Addr() != addr {
		t.Errorf("Addr changed from %s to %s", addr, c.Addr())
	}
	db := redis.NewClient(&redis.Options{Addr: addr})
	defer db.Close()
	if got, err := db.Get(testContext(t), "k").Result(); err != nil || got != "v" {
		t.Errorf("GET: %q, %v", got, err)
	}
}
