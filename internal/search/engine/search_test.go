package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMarginNamesTheNeighborsOfAPage(t *testing.T) {
	x := newIndex("SCHEMA t TAG")
	for i := range 8 {
		x.Put(fmt.Sprint(i), hashOf(uint64(1+i), "t", "x"))
	}
	for limit, want := range map[string]string{"0 2": "0 1 | 2 3", "1 1": "1 | 2 3 0", "3 2": "3 4 | 5 6 1 2", "7 5": "7 | 5 6"} {
		q := must(ParseQuery(x.definition, split("* LIMIT "+limit)))
		result := must(x.Search(q.WithMargin(2), 0, nil, nil))
		var got string
		for _, h := range result.Hits {
			got += h.Key + " "
		}
		require.Equal(t, got+"| "+strings.Join(result.Neighbors, " "), want)
	}
}
