package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Search is the state of one router's indexer and its indexes.
type Search struct {
	State    SearchState `json:"state"`
	Memory   int64       `json:"memory"`   // bytes that the indexer's process uses
	Limit    int64       `json:"limit"`    // --search-memory, in bytes
	Restarts int64       `json:"restarts"` // of the indexer, after failures
	// FileBytes is the disk space of the values that the indexer keeps outside its memory.
	FileBytes int64 `json:"file_bytes"`

	// These cover all indexes. They are 0 until the indexer has read the definitions.
	Count    int64 `json:"count"`
	Bytes    int64 `json:"bytes"`
	Failures int64 `json:"failures"`

	// Indexes has at most MaxListedIndexes, sorted by name. Those that do not answer are omitted last.
	Indexes []Index `json:"indexes,omitempty"`

	problems, warnings []Problem
}

// SearchState says whether searches are answered.
type SearchState string

// The states of search.
const (
	SearchReady      SearchState = "ready"
	SearchCatchingUp SearchState = "catching_up" // some searches wait, and then get LOADING
	SearchFailing    SearchState = "failing"     // the operator must act
)

// Index is the state of one search index.
type Index struct {
	// Name is printable and distinct within a Search. If the index's own name is not, it is quoted or shortened.
	Name      string     `json:"name"`
	State     IndexState `json:"state"`
	Percent   int64      `json:"percent"` // of its build; 100 if it is ready
	Documents int64      `json:"documents"`
	Bytes     int64      `json:"bytes"`    // of memory
	Failures  int64      `json:"failures"` // documents that could not be indexed
}

// IndexState says whether an index answers.
type IndexState string

// The states of an index.
const (
	IndexReady      IndexState = "ready"
	IndexBuilding   IndexState = "building"
	IndexOverLimit  IndexState = "over_limit"
	IndexIncomplete IndexState = "incomplete" // a document is damaged or too large
	IndexInvalid    IndexState = "invalid"    // its definition can't be parsed
)

// Describe returns the state in words, with the progress of a build.
func (x *Index) Describe() string {
	switch x.State {
	case IndexBuilding:
		return fmt.Sprintf("building, %d %%", x.Percent)
	case IndexOverLimit:
		return "out of memory"
	}
	return printable(string(x.State))
}

// SearchFacts is a router's view of an indexer that is needed.
type SearchFacts struct {
	Down           bool   // the process has ended or could not start
	Cause          string // of its latest failure
	Restarts       int64
	RecentFailures int    // within the last minutes
	StoreError     string // why the indexer can't follow the store; empty if it can

	Memory, Limit int64 // see Search
	FileBytes     int64 // see Search
	Room          int64 // bytes that all indexes may use; 0 = unknown

	Known   bool    // the indexer has read the definitions
	Indexes []Index // with the names that clients have chosen
}

const (
	// MaxListedIndexes bounds the size of a report, and the number of series of a metric.
	MaxListedIndexes = 100
	// maxIndexName is the number of bytes of a name that are shown.
	maxIndexName = 100
	// From repeatedFailures on, another failure of the indexer is likely.
	repeatedFailures = 3
)

// EvaluateSearch returns the state of search, or nil if the store has no index.
func EvaluateSearch(f *SearchFacts) *Search {
	if f.Known && len(f.Indexes) == 0 {
		return nil
	}
	s := &Search{State: SearchReady, Memory: f.Memory, Limit: f.Limit, Restarts: f.Restarts, Count: int64(len(f.Indexes))}
	s.FileBytes = f.FileBytes
	for _, x := range f.Indexes {
		s.Bytes += x.Bytes
		s.Failures += x.Failures
	}
	s.Indexes = listIndexes(f.Indexes)
	s.addIndexerProblems(f)
	s.addIndexProblems(f)
	for _, p := range s.problems {
		if p.Level != Healing {
			s.State = SearchFailing
		} else if s.State == SearchReady {
			s.State = SearchCatchingUp
		}
	}
	return s
}

// AddSearch adds the state of search and its problems to the report. s may be nil.
func (r *Report) AddSearch(s *Search) {
	r.Search = s
	if s != nil {
		r.Add(s.problems...)
		for _, p := range s.warnings {
			r.AddWarning(p)
		}
	}
}

// DescribeFailure returns the headline of a problem that needs the operator, or "" if there is none. s may be nil.
func (s *Search) DescribeFailure() string {
	if s == nil || s.State != SearchFailing {
		return ""
	}
	return s.problems[slices.IndexFunc(s.problems, func(p Problem) bool { return p.Level != Healing })].Say
}

// AddFollowerSearch adds a follower's result of DescribeFailure, unless the leader has the same problem.
func (r *Report) AddFollowerSearch(router int, failure string) {
	if failure != "" && failure != r.Search.DescribeFailure() {
		r.Add(Problem{CodeSearchFails, Needy, fmt.Sprintf("Router %d could not answer searches", router),
			"Clients are affected once it leads. It reports: " + printable(failure) + ". Read its log, and check its memory."})
	}
}

func (s *Search) addProblem(level Level, say, about string) {
	code := CodeSearchFails
	if level == Healing {
		code = CodeSearchWaits
	}
	s.problems = append(s.problems, Problem{code, level, say, about})
}

func (s *Search) addIndexerProblems(f *SearchFacts) {
	const remedy = " The router restarts it. Read the router's log; if memory has run out, raise the memory limit."
	cause := " Its latest failure: " + strings.TrimSuffix(printable(f.Cause), ".") + "."
	switch {
	case f.Down:
		s.addProblem(Failing, "The indexer does not run", "Searches fail, and other commands work."+cause+remedy)
	case f.RecentFailures >= repeatedFailures:
		s.addProblem(Needy, "The indexer keeps failing", "Searches pause each time."+cause+remedy)
	case f.StoreError != "":
		s.addProblem(Healing, "The indexer is waiting for the store", "Searches wait or fail meanwhile: "+printable(f.StoreError)+".")
	case !f.Known:
		s.addProblem(Healing, "The indexer is starting", "Searches wait, and other commands work.")
	}
}

func (s *Search) addIndexProblems(f *SearchFacts) {
	const moreMemory = "Raise the router's memory limit or --search-memory, delete documents, or drop an index."
	if say := f.describeIndexes(IndexOverLimit, "out of memory"); say != "" {
		s.addProblem(Failing, say, "Searches in such an index fail, and writes continue. "+moreMemory)
	} else if f.Room > 0 && s.Bytes >= f.Room/1000*nearlyFullPermille {
		about := "Once it is full, the searches in the largest index fail. " + moreMemory
		s.warnings = append(s.warnings, Problem{CodeSearchMemoryLow, Needy, "The memory for search is nearly full", about})
	}
	if say := f.describeIndexes(IndexIncomplete, "incomplete"); say != "" {
		s.addProblem(Failing, say, "Searches in such an index fail, because a document is damaged or too large. "+
			"FT.INFO names the key and the cause: replace or delete that document.")
	}
	if say := f.describeIndexes(IndexInvalid, "unusable"); say != "" {
		s.addProblem(Failing, say, "This release can't read the definition: FT.INFO says why. Drop the index, and create it again.")
	}
	if say := f.describeIndexes(IndexBuilding, "being built"); say != "" {
		s.addProblem(Healing, say, "Searches in such an index wait, or get LOADING. Other commands work.")
	}
	if s.Failures > 0 {
		about := "Searches do not find them. FT.INFO names the latest key and the cause: correct or delete that document."
		s.warnings = append(s.warnings, Problem{CodeNotIndexed, Needy, Count(s.Failures, "document") + " could not be indexed", about})
	}
}

// describeIndexes returns a headline such as `The index "a" is being built`, or "" if no index is in the state.
func (f *SearchFacts) describeIndexes(state IndexState, predicate string) string {
	var count int64
	var name string
	for _, x := range f.Indexes {
		if x.State == state {
			count++
			name = x.Name
		}
	}
	switch count {
	case 0:
		return ""
	case 1:
		return "The index " + strconv.Quote(clipIndexName(name)) + " is " + predicate
	}
	return Grouped(count) + " indexes are " + predicate
}

// listIndexes returns the value of Search.Indexes.
func listIndexes(all []Index) []Index {
	list := slices.Clone(all)
	slices.SortStableFunc(list, func(a, b Index) int {
		return cmp.Or(cmp.Compare(b.rank(), a.rank()), cmp.Compare(b.Bytes, a.Bytes))
	})
	list = list[:min(len(list), MaxListedIndexes)]
	slices.SortStableFunc(list, func(a, b Index) int { return strings.Compare(a.Name, b.Name) })
	isTaken := map[string]bool{}
	for i := range list {
		shown := formatIndexName(list[i].Name)
		list[i].Name = shown
		for n := 2; isTaken[list[i].Name]; n++ { // two equal labels would fail the whole scrape
			list[i].Name = shown + " #" + strconv.Itoa(n)
		}
		isTaken[list[i].Name] = true
	}
	return list
}

// rank is higher for an index that needs more attention.
func (x *Index) rank() int {
	switch {
	case x.State == IndexOverLimit || x.State == IndexIncomplete || x.State == IndexInvalid:
		return 3
	case x.State == IndexBuilding:
		return 2
	case x.Failures > 0:
		return 1
	}
	return 0
}

func clipIndexName(name string) string {
	if len(name) <= maxIndexName {
		return name
	}
	return strings.ToValidUTF8(name[:maxIndexName], "") + "…"
}

// formatIndexName returns a name that is short, printable, and not empty.
func formatIndexName(name string) string {
	name = clipIndexName(name)
	if name == "" || !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(name)
	}
	return name
}
