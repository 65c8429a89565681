package command_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/keyspace"
)

func TestMSetEXErrors(t *testing.T) {
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		msetex 0 a 1 → ERR invalid numkeys value
		msetex a 1 ex 1 → ERR invalid numkeys value
		msetex 9223372036854775807 a 1 → ERR invalid numkeys value
		msetex 2 a 1 b → ERR wrong number of key-value pairs
		msetex 1 a 1 b 2 → ERR syntax error
		msetex 1 a 1 nx xx → ERR syntax error
		msetex 1 a 1 get → ERR syntax error
		msetex 1 a 1 ifeq 1 → ERR syntax error
		msetex 1 a 1 ex 1 keepttl → ERR syntax error
		msetex 1 a 1 ex 0 → ERR invalid expire time in 'msetex' command
		exists a → 0
		msetex 2 nx ex ex 5 nx px 10 → 1 (new set expire new set expire)`)
}

// Redis 7.0 lacks MSETEX, so it is compared with a model of its documentation.
func TestMSetEXAgainstModel(t *testing.T) {
	type entry struct {
		value  string
		expiry int64
	}
	rng, s, model := rand.New(rand.NewPCG(1, 0)), keyspace.NewPaged(t, keyspace.InMemory), map[string]entry{}
	s.Now = 10_000
	expiries := map[string]int64{"": 0, "keepttl": 0, "ex 5": 15_000, "px 7": 10_007, "exat 20": 20_000, "pxat 30000": 30_000, "exat 1": 1000}
	options := []string{"", "keepttl", "ex 5", "px 7", "exat 20", "pxat 30000", "exat 1"}
	for step := range 5000 {
		n, condition, option := 1+rng.IntN(3), []string{"", "nx", "xx"}[rng.IntN(3)], options[rng.IntN(len(options))]
		line, next, want := fmt.Sprint("msetex ", n), maps.Clone(model), "1"
		for i := range n {
			key, e := fmt.Sprint("k", rng.IntN(5)), entry{fmt.Sprint(step, ".", i), expiries[option]}
			old, exists := model[key]
			if condition == "nx" && exists || condition == "xx" && !exists {
				want = "0"
			}
			if option == "keepttl" {
				e.expiry = old.expiry
			}
			if next[key] = e; option == "exat 1" {
				delete(next, key)
			}
			line += " " + key + " " + e.value
		}
		if line += " " + condition + " " + option; want == "1" {
			model = next
		}
		if got, _ := s.Do(strings.Fields(line)...); got != want {
			t.Fatalf("%s: got %s, want %s", line, got, want)
		}
		for key, r := range s.Records {
			if e, exists := model[key]; r.Live != exists || string(r.Value) != e.value || r.Expiry != e.expiry {
				t.Fatalf("after %s, %s is %q until %d, want %v", line, key, r.Value, r.Expiry, e)
			}
		}
	}
}
