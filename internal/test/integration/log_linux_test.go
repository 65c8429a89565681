package integration

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestFaultsThatLastFillNoLog has faults met again and again. The log names their causes, and says
// each a few times only.
func TestFaultsThatLastFillNoLog(t *testing.T) {
	tell(t, func(s *story) {
		leave := s.crowd()
		before, _ := s.Links[0].Connections()
		vain := s.twin(1, "--router", "127.0.0.1:1") // it tries as often as the next one, at least
		taken := s.twin(0)
		s.until("a server is refused again and again", func(context.Context) (bool, string) {
			now, _ := s.Links[0].Connections()
			return now-before > 2*mostLines, fmt.Sprint(now-before, " times")
		})
		s.says(taken, "stop the other server with this number")
		s.says(vain, "connection refused")
		s.says(s.Router, "number taken")
		s.says(s.Router, "max number of clients reached")
		leave()
		for _, p := range []*testbed.Program{taken, vain} {
			must(s.T, p.Stop())
			s.modest(p)
		}
	})
}

// twin starts another server with the settings of one, on an empty volume.
func (s *story) twin(number int, more ...string) *testbed.Program {
	s.Helper()
	p := &testbed.Program{
		Name: "twin of " + s.Servers[number].Name, Binary: s.Servers[number].Binary, Dir: s.TempDir(),
		Args: append(slices.Clone(s.Servers[number].Args), more...),
	}
	must(s.T, p.Start())
	s.Cleanup(p.Kill)
	return p
}
