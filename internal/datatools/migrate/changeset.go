package migrate

import "sync"

// maxChangeBytes bounds the memory for the names of changed keys on one primary. Beyond it the names are
// dropped, and the source is scanned again.
const (
	maxChangeBytes = 256 << 20
	nameOverhead   = 48 // bytes that the set needs for each name
)

// changeSet collects the names of changed keys from invalidation messages, which name no database.
type changeSet struct {
	mu struct {
		sync.Mutex
		names      map[string]struct{}
		bytes      int
		flushed    bool
		overflowed bool
	}
}

// addInvalidation records a push message. One without a list of keys means that a database was flushed.
func (s *changeSet) addInvalidation(push reply) {
	if len(push.items) != 2 || push.items[0].text != "invalidate" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.flushed = s.mu.flushed || push.items[1].isNull()
	if s.mu.names == nil {
		s.mu.names = map[string]struct{}{}
	}
	for _, name := range push.items[1].items {
		if _, known := s.mu.names[name.text]; !known && !s.mu.overflowed {
			s.mu.names[name.text] = struct{}{}
			s.mu.bytes += len(name.text) + nameOverhead
			s.mu.overflowed = s.mu.bytes > maxChangeBytes
		}
	}
}

// drain empties the set and returns its names.
func (s *changeSet) drain() []string {
	s.mu.Lock()
	set := s.mu.names
	s.mu.names, s.mu.bytes = nil, 0
	s.mu.Unlock()
	names := make([]string, 0, len(set))
	for name := range set {
		names = append(names, name)
	}
	return names
}

func (s *changeSet) size() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.names)
}

// gaps reports the reasons for which the set may lack changed keys.
func (s *changeSet) gaps() (flushed, overflowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.flushed, s.mu.overflowed
}
