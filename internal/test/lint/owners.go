package lint

import (
	"errors"
	"go/ast"
	"go/importer"
	"go/types"
	"io"
	"os"
	"strings"
)

// owned is the folder whose parts change their own fields only. A part is a struct that embeds step.Base.
// What it offers to others are methods, so whoever reads its files knows all that can happen to it.
const owned = "internal/coord"

// foreignWrites finds assignments to what another part has.
func foreignWrites(t *tree) (found []finding) {
	checked, err := typesOf(t, owned)
	if err != nil {
		return []finding{{path: owned, text: err.Error()}}
	}
	for _, f := range t.files {
		info := checked[f.dir()]
		if info == nil || !f.isSource() {
			continue
		}
		write := func(to ast.Expr) {
			if field := foreignField(info, to); field != "" {
				found = append(found, t.at(to.Pos(), "%s is changed from outside: give its part a method that says what happened", field))
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				for _, to := range n.Lhs {
					write(to)
				}
			case *ast.IncDecStmt:
				write(n.X)
			}
			return true
		})
	}
	return found
}

// foreignField names the field that an assignment changes, if it is reached through another part.
func foreignField(info *types.Info, to ast.Expr) (name string) {
	for {
		switch e := to.(type) {
		case *ast.IndexExpr:
			to = e.X
		case *ast.StarExpr:
			to = e.X
		case *ast.ParenExpr:
			to = e.X
		case *ast.CallExpr:
			to = e.Fun
		case *ast.UnaryExpr:
			to = e.X
		case *ast.SelectorExpr:
			if name == "" {
				name = e.Sel.Name
			}
			if isPart(info.TypeOf(e.X)) {
				if _, receiver := e.X.(*ast.Ident); !receiver {
					return name
				}
			}
			to = e.X
		default:
			return ""
		}
	}
}

// isPart reports whether a type, or what it points to, embeds the Base that all parts share.
func isPart(t types.Type) bool {
	if t == nil {
		return false
	}
	if p, ok := t.Underlying().(*types.Pointer); ok {
		t = p.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	for i := 0; ok && i < s.NumFields(); i++ {
		if f := s.Field(i); f.Embedded() && f.Name() == "Base" {
			return true
		}
	}
	return false
}

// typesOf checks the packages at and below a folder. What they import comes from the build cache.
func typesOf(t *tree, dir string) (map[string]*types.Info, error) {
	exports, err := exportsOf("./" + dir + "/...")
	if err != nil {
		return nil, err
	}
	from := importer.ForCompiler(t.fset, "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, errors.New("go list does not know " + path)
		}
		return os.Open(exports[path])
	})
	files := map[string][]*ast.File{}
	for _, f := range t.files {
		if f.isSource() && isUnder(f.dir(), []string{dir}) {
			files[f.dir()] = append(files[f.dir()], f.ast)
		}
	}
	checked := map[string]*types.Info{}
	for at, list := range files {
		info := &types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}, Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}
		if _, err := (&types.Config{Importer: from}).Check(module+"/"+at, t.fset, list, info); err != nil {
			return nil, err
		}
		checked[at] = info
	}
	return checked, nil
}

// exportsOf returns the files with the exported types of packages and all that they import.
func exportsOf(pattern string) (map[string]string, error) {
	out, err := run("go", "list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}", module+strings.TrimPrefix(pattern, "."))
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for line := range strings.Lines(out) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "\t")
		exports[path] = file
	}
	return exports, nil
}
