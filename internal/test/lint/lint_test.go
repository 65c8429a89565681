package lint

import (
	"os"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// rules lists the rules that apply to the repository.
var rules = []struct {
	name string
	find func(*tree) []finding
}{
	{"ImportDirection", checkImportDirection},
	{"Purity", purity},
	{"MapOrder", mapOrder},
	{"ForeignWrites", foreignWrites},
	{"ForeignTypeNames", foreignTypeNames},
	{"PackageDocs", packageDocs},
	{"Sizes", sizes},
	{"Sleeps", sleeps},
	{"ShortDurations", shortDurations},
	{"ForeignPlaces", machineSpecificRefs},
	{"DocumentPaths", documentPaths},
	{"DocumentLinks", documentLinks},
	{"CommandBlocks", commandBlocks},
	{"TestSelectors", staleTestSelectors},
}

func TestRepository(t *testing.T) {
	if _, err := os.Stat("../../../.git"); os.IsNotExist(err) {
		t.Skip("needs a Git checkout to list the files")
	}
	repository, err := load(".")
	require.NoError(t, err)
	for _, rule := range rules {
		t.Run(rule.name, func(t *testing.T) {
			for _, f := range rule.find(repository) {
				t.Error(f)
			}
		})
	}
}
