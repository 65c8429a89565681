package config

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestBundledModulesAreAWarning(t *testing.T) {
	const text = "loadmodule ./modules/redisearch/redisearch.so MAXSEARCHRESULTS 10\nsearch-_numeric-compress no\n" +
		"loadmodule redistimeseries.so\nts-compaction-policy \"\"\nhash-min-template-entries 0\narray-sparse-kmax 10\n"
	r, err := router(t, "--config", require.WriteTempFile(t, text))
	require.NoError(t, err)
	if !strings.Contains(r.Warnings, "redistimeseries.so is not loaded: the store lacks the commands TS.*") {
		t.Errorf("the warnings are %q", r.Warnings)
	}
	_, err = router(t, "--config", require.WriteTempFile(t, "loadmodule rejson.so requirepass word"))
	require.ErrorContains(t, err, "a line of its own")
}

func TestArgumentsOfRedisBloomApply(t *testing.T) {
	load := func(text string) (Router, error) { return router(t, "--config", require.WriteTempFile(t, text)) }
	r, err := load("loadmodule /opt/redisbloom.so CF_MAX_EXPANSIONS 8 error_rate 0.002 INITIAL_SIZE 400\ncf-bucket-size 4\nbf-other 1\n")
	require.NoError(t, err)
	require.Equal(t, r.Core.FilterPlan.Rate, 0.002)
	require.Equal(t, r.Core.FilterPlan.Capacity, 400)
	require.Equal(t, strings.Contains(r.Warnings, "BF.*"), false)
	for text, want := range map[string]string{
		"loadmodule redisbloom.so ERROR_RATE":   "needs a value",
		"loadmodule redisbloom.so ERROR_RATE 0": "not a number above 0",
		"bf-error-rate nan":                     "not a number above 0",
	} {
		_, err = load(text)
		require.ErrorContains(t, err, want)
	}
}
