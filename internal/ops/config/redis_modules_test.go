package config

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestBundledModulesAreAWarning(t *testing.T) {
	const text = "loadmodule ./modules/redisearch/redisearch.so MAXSEARCHRESULTS 10\nsearch-_numeric-compress no\n" +
		"ts-compaction-policy \"\"\nhash-min-template-entries 0\narray-sparse-kmax 10\n"
	r, err := router(t, "--config", require.WriteTempFile(t, text))
	require.NoError(t, err)
	if !strings.Contains(r.Warnings, "redisearch.so is not loaded: the store lacks the commands FT.*") {
		t.Errorf("the warnings are %q", r.Warnings)
	}
	_, err = router(t, "--config", require.WriteTempFile(t, "loadmodule rejson.so requirepass word"))
	require.ErrorContains(t, err, "a line of its own")
}
