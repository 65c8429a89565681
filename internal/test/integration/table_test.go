package integration

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestEveryStoryIsListed keeps the package's comment and the stories together.
func TestEveryStoryIsListed(t *testing.T) {
	text, err := os.ReadFile("doc.go")
	must(t, err)
	named := map[string]bool{}
	for _, name := range regexp.MustCompile("Test[A-Za-z]+").FindAllString(string(text), -1) {
		named[name] = true
	}
	for name, story := range tests(t) {
		if story && !named[name] {
			t.Errorf("%s is not in the list of doc.go", name)
		}
		delete(named, name)
	}
	for name := range named {
		t.Errorf("doc.go names %s, which does not exist", name)
	}
}

// tests are the test functions of this package; true for those that tell a story.
func tests(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	entries, err := os.ReadDir(".")
	must(t, err)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), e.Name(), nil, 0)
		must(t, err)
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
				names[f.Name.Name] = tells(f)
			}
		}
	}
	return names
}

func tells(f *ast.FuncDecl) (found bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		id, ok := n.(*ast.Ident)
		found = found || ok && id.Name == "tell"
		return !found
	})
	return found
}
