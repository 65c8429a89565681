package resp

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestIndexNamesStayTextInInfo(t *testing.T) {
	s := health.EvaluateSearch(&health.SearchFacts{Known: true, Memory: 9, FileBytes: 7, Indexes: []health.Index{
		{Name: "idx:a,state=1%", State: health.IndexBuilding, Percent: 40, Documents: 3, Bytes: 5, Failures: 1},
		{Name: "x\r\nrole:slave", State: health.IndexReady, Percent: 100},
	}})
	require.Equal(t, strings.ReplaceAll(string(searchSection(s).append(nil)), "\r\n", "\n"), `# Search
search_number_of_indexes:2
search_used_memory_indexes:5
search_errors_indexing_failures:1
search_state:catching_up
search_indexer_memory:9
search_file_bytes:7
search_index_0:name=idx:a%2Cstate%3D1%25,state=building,percent=40,documents=3,bytes=5,failures=1
search_index_1:name="x\r\nrole:slave",state=ready,percent=100,documents=0,bytes=0,failures=0
`)
}
