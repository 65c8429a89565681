package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
)

// ordered lists the packages whose results must not depend on map iteration order.
var ordered = []string{"internal/coord", "internal/server/replica"}

// orderMark exempts a range over a map. It must be followed by the reason why the order is not observable.
const orderMark = "//lint:order "

// mapOrder finds ranges over maps in the ordered packages.
func mapOrder(t *tree) (found []finding) {
	types := newTypes(t)
	for _, dir := range types.dirs() {
		if isUnder(dir, ordered) {
			found = append(found, mapRanges(t, types, dir)...)
		}
	}
	return found
}

func mapRanges(t *tree, all *typed, dir string) (found []finding) {
	all.check(dir)
	for _, f := range all.files[dir] {
		marked := orderMarks(t, f)
		ast.Inspect(f.ast, func(n ast.Node) bool {
			loop, ok := n.(*ast.RangeStmt)
			if ok && overMap(all.info, loop.X) && !marked[t.fset.Position(loop.Pos()).Line] {
				found = append(found, t.at(loop.Pos(), "a range over a map has a random order: range over a sorted slice of its keys or keep a slice beside it; if the order can't be seen, end the line with %s<reason>", orderMark))
			}
			return true
		})
	}
	return found
}

// orderMarks returns the lines that have an orderMark with a reason.
func orderMarks(t *tree, f *file) map[int]bool {
	lines := map[int]bool{}
	for _, group := range f.ast.Comments {
		for _, c := range group.List {
			reason, ok := strings.CutPrefix(c.Text, orderMark)
			if ok && strings.TrimSpace(reason) != "" {
				lines[t.fset.Position(c.Pos()).Line] = true
			}
		}
	}
	return lines
}

// overMap reports whether x is a map, or an iterator of package maps over one.
func overMap(info *types.Info, x ast.Expr) bool {
	if tv, ok := info.Types[x]; ok && tv.Type != nil {
		if _, isMap := tv.Type.Underlying().(*types.Map); isMap {
			return true
		}
	}
	call, ok := x.(*ast.CallExpr)
	if !ok {
		return false
	}
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	id, ok := sel.X.(*ast.Ident)
	return ok && id.Name == "maps"
}

// typed type-checks the repository's packages as far as the rules need. External imports stay unresolved,
// so that only the source is read.
type typed struct {
	fset  *token.FileSet
	files map[string][]*file // by directory
	done  map[string]*types.Package
	info  *types.Info
}

func newTypes(t *tree) *typed {
	all := &typed{
		fset: t.fset, files: map[string][]*file{}, done: map[string]*types.Package{},
		info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}},
	}
	for _, f := range t.files {
		if f.isSource() {
			all.files[f.dir()] = append(all.files[f.dir()], f)
		}
	}
	return all
}

func (all *typed) dirs() []string {
	return slices.Sorted(maps.Keys(all.files))
}

// check type-checks a package and the repository packages that it imports.
func (all *typed) check(dir string) *types.Package {
	if p, ok := all.done[dir]; ok {
		return p
	}
	parsed := make([]*ast.File, 0, len(all.files[dir]))
	for _, f := range all.files[dir] {
		parsed = append(parsed, f.ast)
	}
	conf := types.Config{Importer: all, Error: func(error) {}} // unknown imports are expected
	p, _ := conf.Check(module+"/"+dir, all.fset, parsed, all.info)
	all.done[dir] = p
	return p
}

// Import implements types.Importer.
func (all *typed) Import(name string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(name, module+"/")
	if ours && all.files[dir] != nil {
		return all.check(dir), nil
	}
	empty := types.NewPackage(name, path.Base(name))
	empty.MarkComplete()
	return empty, nil
}
