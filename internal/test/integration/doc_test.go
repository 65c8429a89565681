package integration

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestEveryScenarioIsListed keeps the list in doc.go in sync with the tests.
func TestEveryScenarioIsListed(t *testing.T) {
	text, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	named := map[string]bool{}
	for _, name := range regexp.MustCompile("Test[A-Za-z]+").FindAllString(string(text), -1) {
		named[name] = true
	}
	for name, isScenario := range listTests(t) {
		if isScenario && !named[name] {
			t.Errorf("%s is not in the list of doc.go", name)
		}
		delete(named, name)
	}
	for name := range named {
		t.Errorf("doc.go names %s, which does not exist", name)
	}
}

// listTests returns the test functions of this package, and whether each calls runScenario.
func listTests(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), e.Name(), nil, 0)
		require.NoError(t, err)
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
				names[f.Name.Name] = callsRunScenario(f)
			}
		}
	}
	return names
}

func callsRunScenario(f *ast.FuncDecl) (found bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		id, ok := n.(*ast.Ident)
		found = found || ok && id.Name == "runScenario"
		return !found
	})
	return found
}
