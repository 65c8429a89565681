package lint

import (
	"bytes"
	"go/ast"
	"go/constant"
	"go/token"
	"slices"
	"strings"
	"time"
)

const (
	// minTestDuration is the shortest time within which a test may expect an event on a busy machine.
	minTestDuration = 30 * time.Second
	// timingDirective exempts a test. deploy/test.sh runs such tests one at a time.
	timingDirective = "//test:timing"
	// durationMark exempts a line. It must be followed by the reason why the duration limits nothing.
	durationMark = "//lint:duration "
	// olderDurations lists the declarations that are older than this rule, as package.Name.
	olderDurations = "internal/test/lint/testdata/short-durations"
)

var timeUnits = map[string]time.Duration{
	"Nanosecond": time.Nanosecond, "Microsecond": time.Microsecond, "Millisecond": time.Millisecond,
	"Second": time.Second, "Minute": time.Minute, "Hour": time.Hour,
}

// shortDurations finds durations that a stall of the machine can exceed, in tests that run in real time. It
// also finds the lines of olderDurations that exempt nothing, so that the list only shrinks.
func shortDurations(t *tree) (found []finding) {
	older, needed := readLines(t, olderDurations), map[string]bool{}
	for _, f := range t.files {
		if f.ast == nil || !f.isTest() {
			continue
		}
		for _, d := range listRealTimeDecls(f) {
			name := f.ast.Name.Name + "." + d.name
			for _, pos := range findShortDurations(d.node) {
				switch {
				case hasDurationMark(t, f, pos):
				case slices.Contains(older, name):
					needed[name] = true
				default:
					found = append(found, t.at(pos, "%s has a duration below %v: wait with require.Eventually, use "+
						"testing/synctest, or add %s or %sREASON", name, minTestDuration, timingDirective, durationMark))
				}
			}
		}
	}
	for n, name := range older {
		if !needed[name] && !strings.HasPrefix(name, "#") {
			found = append(found, finding{olderDurations, n + 1, name + " has no short duration: delete this line"})
		}
	}
	return found
}

// readLines returns the lines of a file, or none if the tree lacks it.
func readLines(t *tree, path string) []string {
	i := slices.IndexFunc(t.files, func(f *file) bool { return f.path == path })
	if i < 0 {
		return nil
	}
	return strings.Split(strings.TrimSpace(string(t.files[i].text)), "\n")
}

// namedDecl is a function, constant or variable of a package.
type namedDecl struct {
	name string
	node ast.Node
}

// listRealTimeDecls returns the declarations of a file, except for functions that start a synctest bubble or
// have the timingDirective.
func listRealTimeDecls(f *file) (decls []namedDecl) {
	for _, decl := range f.ast.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if !hasTimingDirective(decl) && !startsBubble(decl) {
				decls = append(decls, namedDecl{decl.Name.Name, decl})
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				if value, ok := spec.(*ast.ValueSpec); ok {
					decls = append(decls, namedDecl{value.Names[0].Name, value})
				}
			}
		}
	}
	return decls
}

func hasTimingDirective(fn *ast.FuncDecl) bool {
	return fn.Doc != nil && slices.ContainsFunc(fn.Doc.List, func(c *ast.Comment) bool { return c.Text == timingDirective })
}

func startsBubble(fn *ast.FuncDecl) bool {
	for n := range ast.Preorder(fn) {
		if selectedName(n, "synctest") == "Test" {
			return true
		}
	}
	return false
}

func hasDurationMark(t *tree, f *file, pos token.Pos) bool {
	line, _, _ := bytes.Cut(f.text[t.fset.Position(pos).Offset:], []byte{'\n'})
	_, reason, _ := bytes.Cut(line, []byte(durationMark))
	return len(bytes.TrimSpace(reason)) > 0
}

// findShortDurations returns the positions of the durations below minTestDuration. If a factor is no literal,
// as in n*time.Second, the unit alone counts. The period of a ticker is a pace, and limits nothing.
func findShortDurations(root ast.Node) (found []token.Pos) {
	ast.Inspect(root, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && slices.Contains([]string{"Tick", "NewTicker"}, selectedName(call.Fun, "time")) {
			return false
		}
		nanoseconds, hasUnit := evaluateDuration(n)
		if !hasUnit || nanoseconds.Kind() == constant.Unknown {
			return true
		}
		if constant.Compare(nanoseconds, token.LSS, constant.MakeInt64(int64(minTestDuration))) {
			found = append(found, n.Pos())
		}
		return false
	})
	return found
}

// evaluateDuration computes an expression of literals and units of time. Any other has an unknown value.
func evaluateDuration(n ast.Node) (value constant.Value, hasUnit bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		if n.Kind == token.INT || n.Kind == token.FLOAT {
			return constant.MakeFromLiteral(n.Value, n.Kind, 0), false
		}
	case *ast.SelectorExpr:
		if unit, ok := timeUnits[selectedName(n, "time")]; ok {
			return constant.MakeInt64(int64(unit)), true
		}
	case *ast.ParenExpr:
		return evaluateDuration(n.X)
	case *ast.BinaryExpr:
		if slices.Contains([]token.Token{token.ADD, token.SUB, token.MUL, token.QUO}, n.Op) {
			x, xHasUnit := evaluateDuration(n.X)
			y, yHasUnit := evaluateDuration(n.Y)
			return constant.BinaryOp(x, n.Op, y), xHasUnit || yHasUnit
		}
	}
	return constant.MakeUnknown(), false
}

// selectedName returns Name if n is pkg.Name, and "" otherwise.
func selectedName(n ast.Node, pkg string) string {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	if id, ok := selector.X.(*ast.Ident); !ok || id.Name != pkg {
		return ""
	}
	return selector.Sel.Name
}
