package sim

import (
	"strings"
	"testing"
)

// The router waits for the last replica of one key, and requests on other keys do not wait with it.
func TestRequestsAwaitOnlyTheirOwnServers(t *testing.T) {
	requests := []string{"incr A", "mget A B", "mset A 1 B 2", "del A B", "eval A : return redis.call('incr', 'B')"}
	for _, stalled := range requests {
		for _, other := range requests {
			t.Run(stalled+"/"+other, func(t *testing.T) {
				s := newPatientHarness(t, 3, 0, nil)
				defer s.Close()
				s.Servers[0].Paused = true
				read := s.startCommand("get " + s.keyOn(0, "read"))
				s.startCommand(strings.NewReplacer("A", s.keyOn(0, "a"), "B", s.keyOn(1, "b")).Replace(stalled))
				line := strings.NewReplacer("A", s.keyOn(1, "c"), "B", s.keyOn(2, "d")).Replace(other)
				for range 3 { // before and after the server counts as down
					tag := s.startCommand(line)
					s.Pass(s.Config.AwayMillis)
					if _, answered := s.answers[tag]; !answered {
						t.Fatalf("%q waits for a server that it does not need", line)
					}
					s.awaitSuccess(tag)
				}
				s.wantAnswers("", read)
			})
		}
	}
}
