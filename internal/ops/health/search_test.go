package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestSearchProblems(t *testing.T) {
	ready := Index{Name: "a", State: IndexReady, Bytes: 800}
	with := func(more ...Index) SearchFacts {
		return SearchFacts{Known: true, Room: 1000, Indexes: append(more, ready)}
	}
	changed := func(change func(*SearchFacts)) SearchFacts {
		f := with()
		change(&f)
		return f
	}
	building := Index{Name: "b", State: IndexBuilding}
	for _, c := range []struct {
		facts               SearchFacts
		state               SearchState
		level               Level
		say, about, warning string
	}{
		{with(), SearchReady, Good, "", "", ""},
		{changed(func(f *SearchFacts) { f.RecentFailures = 2 }), SearchReady, Good, "", "", ""},
		{with(Index{State: IndexReady, Failures: 2}), SearchReady, Good, "", "", "2 documents could not be indexed"},
		{with(Index{State: IndexReady, Bytes: 100}), SearchReady, Good, "", "", "The memory for search is nearly full"},
		{SearchFacts{}, SearchCatchingUp, Healing, "The indexer is starting", "", ""},
		{with(building), SearchCatchingUp, Healing, `The index "b" is being built`, "LOADING", ""},
		{with(building, building), SearchCatchingUp, Healing, "2 indexes are being built", "", ""},
		{changed(func(f *SearchFacts) { f.StoreError = "NOSERVER" }), SearchCatchingUp, Healing, "The indexer is waiting for the store", "NOSERVER", ""},
		{changed(func(f *SearchFacts) { f.RecentFailures, f.Cause = 3, "killed" }), SearchFailing, Needy, "The indexer keeps failing", "killed", ""},
		{SearchFacts{Down: true, Cause: "dsctl is\x1bmissing"}, SearchFailing, Failing, "The indexer does not run", "dsctl is missing", ""},
		{with(building, Index{Name: "c\n", State: IndexOverLimit}), SearchFailing, Failing, `The index "c\n" is out of memory`, "--search-memory", ""},
		{with(Index{Name: "e", State: IndexIncomplete}), SearchFailing, Failing, `The index "e" is incomplete`, "FT.INFO", ""},
		{with(Index{Name: "d", State: IndexInvalid}), SearchFailing, Failing, `The index "d" is unusable`, "Drop the index", ""},
	} {
		r := Report{Verdict: Verdict{Level: Good}}
		r.AddSearch(EvaluateSearch(&c.facts))
		var warnings string
		for _, w := range r.Warnings {
			warnings += w.Say
		}
		if r.Search.State != c.state || r.Level != c.level || r.Say != c.say || !strings.Contains(r.About, c.about) || warnings != c.warning {
			t.Errorf("%+v gives %s, %+v and %q", c.facts, r.Search.State, r.Verdict, warnings)
		}
		require.NoError(t, r.Unhealthy)
		require.NoError(t, r.Unready)
	}
}

func TestSearchIsAbsentAfterTheLastDrop(t *testing.T) {
	var r Report
	r.AddSearch(EvaluateSearch(&SearchFacts{Known: true, Memory: 1 << 20, RecentFailures: 5}))
	if r.Search != nil || r.Problems != nil {
		t.Errorf("the report has %+v and %+v", r.Search, r.Problems)
	}
}

func TestListedIndexesAreBoundedAndDistinct(t *testing.T) {
	long := strings.Repeat("€", 1000)
	f := SearchFacts{Known: true}
	for _, name := range []string{"", `""`, "\xff", "a\r\n", "same", "same", "same #2", long + "1", long + "2"} {
		f.Indexes = append(f.Indexes, Index{Name: name, State: IndexOverLimit})
	}
	for n := range 1000 {
		f.Indexes = append(f.Indexes, Index{Name: fmt.Sprint("ready", n), State: IndexReady, Bytes: int64(n)})
	}
	s := EvaluateSearch(&f)
	names, troubled := map[string]bool{}, 0
	for _, x := range s.Indexes {
		names[x.Name] = true
		if x.State != IndexReady {
			troubled++
		}
		isPrintable := utf8.ValidString(x.Name) && !slices.ContainsFunc([]rune(x.Name), func(r rune) bool { return !strconv.IsPrint(r) })
		if !isPrintable || x.Name == "" || len(x.Name) > 2*maxIndexName {
			t.Errorf("a name is %q", x.Name)
		}
	}
	require.Equal(t, len(s.Indexes), MaxListedIndexes)
	require.Equal(t, len(names), MaxListedIndexes)
	require.Equal(t, troubled, 9)
	require.Equal(t, names["ready999"], true)
	require.Equal(t, s.Count, 1009)
}

func TestSearchFailureOfAFollower(t *testing.T) {
	down, starting := EvaluateSearch(&SearchFacts{Down: true}), EvaluateSearch(&SearchFacts{})
	var r Report
	r.AddFollowerSearch(1, starting.DescribeFailure())
	require.Equal(t, len(r.Problems), 0)
	r.AddFollowerSearch(1, down.DescribeFailure())
	require.Equal(t, r.Level, Needy)
	require.Equal(t, strings.Contains(r.About, "The indexer does not run"), true)
	r.AddSearch(down)
	r.AddFollowerSearch(2, down.DescribeFailure())
	require.Equal(t, len(r.Problems), 2)
}
