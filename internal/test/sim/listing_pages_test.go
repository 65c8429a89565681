package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// crowdedWorld has crowdedKeys keys in the partition of "list", and listing pages of one record.
type crowdedWorld struct {
	*pagedWorld
	keys []string
}

const crowdedKeys = 12

// Each reader of a paginated listing must reach the records beyond the first page.
func TestListingsCrossPages(t *testing.T) {
	t.Parallel()
	var keys []string
	for i := 0; len(keys) < crowdedKeys; i++ {
		if key := fmt.Sprint(i); kv.HashKey(0, []byte(key)).Partition() == kv.HashKey(0, []byte("list")).Partition() {
			keys = append(keys, key)
		}
	}
	for name, check := range map[string]func(crowdedWorld) error{
		"collector": collectCrowd, "inspection": inspectCrowd, "field purge": purgeCrowd, "expiry": expireCrowd,
		"sweep": sweepCrowd, "refill": refillCrowd, "scrub": scrubCrowd, "eviction": evictCrowd, "script": listCrowd,
	} {
		t.Run(name, func(t *testing.T) {
			x := newListsWorld(0, func(c *step.Config) { c.LaneOperations = 24 }) // two expired keys in a response
			defer x.Close()
			x.ListingBytes = 1
			if err := check(crowdedWorld{x, keys}); err != nil {
				t.Error(err)
			}
		})
	}
}

// doAll runs a command on each key.
func (x crowdedWorld) doAll(name, args string) {
	for _, key := range x.keys {
		x.do(name + " " + key + " " + args)
	}
}

func (x crowdedWorld) awaitRecords(n int) error {
	return x.await(fmt.Sprint(n, " replicas of keys"), func() bool { return x.countRecords(0) == n })
}

// collectCrowd flushes hundreds of pages, of which dozens share a partition.
func collectCrowd(x crowdedWorld) error {
	x.doAll("rpush", strings.Repeat(strings.Repeat("e", 50)+" ", 40))
	x.Pass(1000)
	x.flushAll()
	return x.awaitNoPages()
}

// inspectCrowd adopts a store that has lost all pages and anchors, so the keys count as revived and are deleted.
func inspectCrowd(x crowdedWorld) error {
	x.doAll("rpush", strings.Repeat("element ", listLength))
	x.Pass(1000)
	err := x.adopt(func(r *Router) {
		r.Wipe()
		for _, s := range x.Servers {
			for p := range kv.Partition(kv.Partitions) {
				if p != kv.HashKey(0, []byte("list")).Partition() {
					_, err := s.Store().Forget(p, kv.Everything)
					must(err)
				}
			}
		}
	})
	return cmp.Or(err, x.awaitRecords(0))
}

// purgeCrowd has a new core find the hashes whose fields expire.
func purgeCrowd(x crowdedWorld) error {
	x.doAll("hset", "kept 1")
	x.Pass(200)
	kept := x.Router.effects.Stored.Bytes
	x.doAll("hsetex", "px 500 fields 1 expiring 1")
	x.crashRouter()
	x.Pass(400)
	return x.await("the purge", func() bool { return x.Router.effects.Stored.Bytes == kept })
}

// expireCrowd requires that one cycle of active expiry deletes all keys.
func expireCrowd(x crowdedWorld) error {
	x.Config.HeartbeatMillis, x.Config.AwayMillis = 5000, 20_000
	x.crashRouter()
	x.doAll("rpush", "element")
	x.doAll("pexpire", "100")
	holder, _ := x.listHolders()
	live := func() uint64 { n, _ := holder.Store().Totals(); return n }
	err := x.await("the first deletion", func() bool { return live() < crowdedKeys })
	if x.Pass(1000); live() > 0 {
		return fmt.Errorf("%d expired keys are left for the next cycle", live())
	}
	return err
}

// sweepCrowd takes one replica back to older versions, of which the router has no hints.
func sweepCrowd(x crowdedWorld) error {
	stale, _ := x.listHolders()
	for _, key := range x.keys {
		x.do("set " + key + " old")
		old := replica.Write{Key: []byte(key)}
		old.Head, old.Value, _, _ = stale.Store().Read(0, old.Key, nil)
		x.do("set " + key + " newer")
		_, err := stale.Store().Remove(0, old.Key)
		must(err)
		_, err = stale.Store().Apply([]replica.Write{old}, make([]replica.Outcome, 1))
		must(err)
	}
	return x.await("the repair", func() bool {
		return !slices.ContainsFunc(x.keys, func(key string) bool { return int(stale.DurableHead(0, []byte(key)).Length) != len("newer") })
	})
}

// refillCrowd refills a wiped server. The values fill several pages, and none may need a read of its own.
func refillCrowd(x crowdedWorld) (err error) {
	x.doAll("set", strings.Repeat("v", 12_000))
	wiped, _ := x.listHolders()
	wiped.Kill()
	wiped.Wipe()
	x.OnRecord = func(placement.Server, *wire.Frame) { err = errors.New("a record is repaired by itself") }
	healed := cmp.Or(x.heal(), x.awaitRecords(2*crowdedKeys))
	return cmp.Or(healed, err)
}

func scrubCrowd(x crowdedWorld) error {
	x.doAll("set", "value")
	x.Router.StartScrub(0)
	return x.await("a scrub of all values", func() bool { return x.Router.Scrub().Last.Values == 2*crowdedKeys })
}

// evictCrowd has a volatile policy find its only candidate, at several positions.
func evictCrowd(x crowdedWorld) (err error) {
	x.doAll("set", "value")
	x.Limit = step.Limit{Bytes: 1, Policy: wire.OnlyVolatile | wire.Random, Samples: 5}
	for i, key := range x.keys[:3] {
		x.do("expire " + key + " 1000")
		err = cmp.Or(err, x.awaitRecords(2*(crowdedKeys-1-i)))
	}
	return err
}

// listCrowd has a script delete, rewrite and add keys, and then list them in pages of several sizes.
func listCrowd(x crowdedWorld) error {
	x.doAll("set", "value")
	x.do("del " + x.keys[0])
	count, _ := script.Compile([]byte(`redis.call("mset", KEYS[1], 1, KEYS[2], 1) redis.call("del", KEYS[3], KEYS[4], KEYS[5])
		local all = #redis.call("keys", "*")
		for count = 1, 4 do
			local at, seen = "0", 0
			repeat
				local page = redis.call("scan", at, "count", count)
				at, seen = page[1], seen + #page[2]
			until at == "0"
			if seen ~= all then return -count end
		end
		return all`))
	x.sendStatement(step.Statement{Script: &script.Call{Script: count, Keys: x.keys, Host: resp.NewScriptHost(Databases), Limits: script.DefaultLimits}})
	if r := x.awaitReply(); r.N != crowdedKeys-3 {
		return fmt.Errorf("a script lists %+v", r)
	}
	return nil
}
