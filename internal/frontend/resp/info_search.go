package resp

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/ops/health"
)

// infoValueEscaper encodes the characters at which clients split a value of INFO, as in a URL.
var infoValueEscaper = strings.NewReplacer("%", "%25", ",", "%2C", "=", "%3D")

// searchSection returns the section of INFO on search. s is nil if the store has no index. The first three fields
// are those of Redis.
func searchSection(s *health.Search) *infoSection {
	if s == nil {
		s = &health.Search{State: health.SearchReady}
	}
	n := func(v int64) string { return strconv.FormatInt(v, 10) }
	fields := []Setting{
		{"search_number_of_indexes", n(s.Count)}, {"search_used_memory_indexes", n(s.Bytes)},
		{"search_errors_indexing_failures", n(s.Failures)},
		{"search_state", string(s.State)}, {"search_indexer_memory", n(s.Memory)},
		{"search_file_bytes", n(s.FileBytes)},
	}
	for i, x := range s.Indexes {
		value := fmt.Sprintf("name=%s,state=%s,percent=%d,documents=%d,bytes=%d,failures=%d",
			infoValueEscaper.Replace(x.Name), x.State, x.Percent, x.Documents, x.Bytes, x.Failures)
		fields = append(fields, Setting{"search_index_" + strconv.Itoa(i), value})
	}
	return &infoSection{"search", fields}
}
