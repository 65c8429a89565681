package lint

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// module is the import path of the repository's root.
const module = "github.com/distributedstorage/ds"

// file is one file of the repository.
type file struct {
	path string // from the root, with slashes
	text []byte
	ast  *ast.File // nil for non-Go files
}

func (f *file) dir() string    { return path.Dir(f.path) }
func (f *file) isTest() bool   { return strings.HasSuffix(f.path, "_test.go") }
func (f *file) isSource() bool { return f.ast != nil && !f.isTest() }

// in reports whether the file is at or below dir.
func (f *file) in(dir string) bool { return f.path == dir || strings.HasPrefix(f.path, dir+"/") }

// tree is a set of files, sorted by path.
type tree struct {
	fset  *token.FileSet
	files []*file
}

// finding is one violation, with its position and remedy.
type finding struct {
	path string
	line int
	text string
}

func (f finding) String() string { return fmt.Sprintf("%s:%d: %s", f.path, f.line, f.text) }

func newTree() *tree { return &tree{fset: token.NewFileSet()} }

// add adds a file, and parses it if it is Go source.
func (t *tree) add(name string, text []byte) error {
	f := &file{path: name, text: text}
	if strings.HasSuffix(name, ".go") && !strings.Contains(name, "/testdata/") {
		parsed, err := parser.ParseFile(t.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		f.ast = parsed
	}
	t.files = append(t.files, f)
	return nil
}

// at returns a finding at a position.
func (t *tree) at(pos token.Pos, format string, args ...any) finding {
	p := t.fset.Position(pos)
	return finding{p.Filename, p.Line, fmt.Sprintf(format, args...)}
}

// load reads the tracked and unignored files of the repository that contains dir.
func load(dir string) (*tree, error) {
	root, names, err := listFiles(dir)
	if err != nil {
		return nil, err
	}
	t := newTree()
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
		if os.IsNotExist(err) {
			continue // deleted, not yet committed
		}
		if err != nil {
			return nil, err
		}
		if err := t.add(name, text); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// listFiles returns the repository's root and file names, according to git.
func listFiles(dir string) (root string, names []string, err error) {
	top, err := git(dir, "rev-parse", "--show-toplevel")
	if err != nil {
		return "", nil, err
	}
	root = strings.TrimSpace(top)
	out, err := git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return "", nil, err
	}
	return root, strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), nil
}

func git(dir string, args ...string) (string, error) {
	return run("git", append([]string{"-C", dir}, args...)...)
}

// run returns the output of a command.
func run(name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, stderr.String())
	}
	return string(out), nil
}
