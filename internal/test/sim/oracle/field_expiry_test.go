package oracle

import (
	"strings"
	"testing"
)

func TestFieldExpiryHistories(t *testing.T) {
	type call struct {
		at              int64 // expiry time
		command, answer string
	}
	set := []call{{0, "hset c0 a 1", "1"}, {10, "hsetex c0 px 30 fields 1 b 2", "1"}}
	for name, test := range map[string]struct {
		calls []call
		valid bool
	}{
		"on time":          {[]call{{39, "hget c0 b", "2"}, {46, "hgetall c0", "a 1"}}, true},
		"early":            {[]call{{30, "hget c0 b", "nil"}}, false},
		"late":             {[]call{{46, "hlen c0", "2"}}, false},
		"back again":       {[]call{{42, "hget c0 b", "nil"}, {20, "hget c0 b", "2"}}, false},
		"persisted":        {[]call{{20, "hpersist c0 fields 2 a b", "-1 1"}, {99, "hget c0 b", "2"}}, true},
		"copied":           {[]call{{20, "copy c0 c1 replace", "1"}, {99, "hlen c1", "2"}}, false},
		"the last one":     {[]call{{20, "hdel c0 a", "1"}, {99, "type c0", "none"}}, true},
		"out of the order": {[]call{{20, "hpexpire c0 26 fields 1 a", "1"}, {45, "hgetall c0", "b 2"}}, false},
	} {
		var h CollectionHistory
		for i, c := range append(set[:2:2], test.calls...) {
			h.Calls = append(h.Calls, &CollectionCall{
				Statements: []Statement{{Argv: strings.Fields(c.command)}}, Answers: []string{c.answer},
				Began: int64(2 * i), Ended: int64(2*i + 1), Low: c.at, High: c.at + 5,
			})
		}
		if err := h.CheckLinearizable(); (err == nil) != test.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A field that no client has seen expire returns if the router restarts with an earlier clock.
func TestFieldReturnsUnlessACallHasReadIt(t *testing.T) {
	for key, valid := range map[string]bool{"c0": false, "c1": true} {
		var h CollectionHistory
		add := func(at int64, answers []string, commands ...string) {
			c := &CollectionCall{Answers: answers, Began: int64(2 * len(h.Calls)), Low: at, High: at}
			c.Ended = c.Began + 1
			for _, command := range commands {
				c.Statements = append(c.Statements, Statement{Argv: strings.Fields(command)})
			}
			h.Calls = append(h.Calls, c)
		}
		add(0, []string{"1"}, "hset c0 a 1")
		add(10, []string{"1"}, "hsetex c0 px 30 fields 1 b 2")
		add(50, []string{"nil", "1"}, "hget "+key+" b", "hget c0 a")
		add(20, []string{"2"}, "hget c0 b")
		if err := h.CheckLinearizable(); (err == nil) != valid {
			t.Errorf("after a read of the field in %s: %v", key, err)
		}
	}
}
