package integration

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// mostLines is how many lines about one cause a program may write within a minute: five at once,
// and then one.
const mostLines = 6

var number = regexp.MustCompile("[0-9]+")

// modest demands that a program has never said more about one cause, whatever befell it.
func (s *story) modest(p *testbed.Program) {
	s.Helper()
	said := map[string][]time.Time{}
	for _, text := range p.Log() {
		line := struct {
			TS, Msg string
			Server  int
		}{Server: -1}
		if json.Unmarshal([]byte(text), &line) != nil {
			continue // what is left of a crash
		}
		if strings.HasSuffix(line.Msg, " starts") { // another life
			clear(said)
		}
		at, err := time.Parse("2006-01-02T15:04:05.000Z0700", line.TS)
		must(s.T, err)
		cause := fmt.Sprint(number.ReplaceAllString(line.Msg, "N"), " of server ", line.Server)
		said[cause] = append(said[cause], at)
		if n := len(said[cause]) - 1 - mostLines; n >= 0 && at.Sub(said[cause][n]) < time.Minute {
			s.Errorf("%s says more than %d times within a minute: %s", p.Name, mostLines, text)
			return
		}
	}
}
