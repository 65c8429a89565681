package integration

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// maxLogLines is the number of lines per cause that a process may log within a minute: a burst of five,
// then one.
const maxLogLines = 6

var number = regexp.MustCompile("[0-9]+")

// checkLogRate checks that a process never exceeded maxLogLines.
func (s *scenario) checkLogRate(p *testbed.Program) {
	s.Helper()
	said := map[string][]time.Time{}
	for _, text := range p.Log() {
		line := struct {
			TS, Msg string
			Server  int
		}{Server: -1}
		if json.Unmarshal([]byte(text), &line) != nil {
			continue // crash output
		}
		if strings.HasSuffix(line.Msg, " starts") { // a new incarnation
			clear(said)
		}
		at, err := time.Parse("2006-01-02T15:04:05.000Z0700", line.TS)
		require.NoError(s.T, err)
		cause := fmt.Sprint(number.ReplaceAllString(line.Msg, "N"), " of server ", line.Server)
		said[cause] = append(said[cause], at)
		if n := len(said[cause]) - 1 - maxLogLines; n >= 0 && at.Sub(said[cause][n]) < time.Minute {
			s.Errorf("%s logged the same cause more than %d times within a minute: %s", p.Name, maxLogLines, text)
			return
		}
	}
}
