package lint

import (
	"slices"
	"strconv"
	"strings"
)

// layers lists the directories from the top down. A package may import its own layer and those after it.
// The test rigs come first, so product code cannot import them.
var layers = [][]string{
	{"internal/test", "chaos", "e2e"},
	{"services/dsctl"},
	{"internal/standalone"},
	{"internal/search"},
	{"internal/datatools"}, // above the other services, so that no router or server contains it
	{"embed", "client", "services", "deploy"},
	{"internal/router"},
	{"internal/server"},
	{"internal/frontend"},
	{"internal/ops"},
	{"internal/transport"},
	{"internal/coord"},
	{"internal/command"},
	{"internal/kv"},
	{"internal/sys"},
}

// layerOf returns the index of a directory's layer, or -1 if it has none.
func layerOf(dir string) int {
	return slices.IndexFunc(layers, func(layer []string) bool { return isUnder(dir, layer) })
}

// isUnder reports whether dir is one of the paths, or lies below one.
func isUnder(dir string, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return dir == p || strings.HasPrefix(dir, p+"/") })
}

// checkImportDirection finds packages outside all layers, and imports of a higher layer. Tests are exempt.
func checkImportDirection(t *tree) (found []finding) {
	for _, f := range t.files {
		if !f.isSource() {
			continue
		}
		own := layerOf(f.dir())
		if own < 0 {
			found = append(found, t.at(f.ast.Package, "the package is in no layer: move it below a directory that internal/test/lint/imports.go lists"))
			continue
		}
		for _, spec := range f.ast.Imports {
			name, _ := strconv.Unquote(spec.Path.Value)
			dir, ours := strings.CutPrefix(name, module+"/")
			if ours && layerOf(dir) < own {
				found = append(found, t.at(spec.Pos(), "%s must not import %s, which is in a higher layer: move the shared code down, or pass it in", f.dir(), dir))
			}
		}
	}
	return found
}
