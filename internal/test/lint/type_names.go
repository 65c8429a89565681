package lint

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
)

// genericTools are the folders that learn about a data type from its row: see package dump.
var genericTools = []string{
	"internal/kv/rdb", "internal/datatools/aof", "internal/datatools/archive", "internal/datatools/dump",
	"internal/datatools/migrate", "internal/datatools/respclient", "internal/datatools/staging",
	"internal/datatools/transfer", "services",
}

// basicTypeName matches the names in package kv that begin with Type, and that any file may use.
var basicTypeName = regexp.MustCompile(`^Type(|s|Bits|(Paged)?String|List|(Expiring|Ending)?Hash|(Sorted)?Set)$`)

// typeFilePrefixes has the beginnings of the names of a type's own files. The default is its name in lower case.
var typeFilePrefixes = map[string][]string{"TypeJSON": {"document"}, "TypeBloom": {"bloom", "filter_"}}

// foreignTypeNames finds files of the tools that name a data type although they are not its own.
func foreignTypeNames(t *tree) (found []finding) {
	for _, f := range t.files {
		if !f.isSource() || !slices.ContainsFunc(genericTools, f.in) {
			continue
		}
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(path.Base(f.path), prefix) }
		ast.Inspect(f.ast, func(n ast.Node) bool {
			name := selectedName(n, "kv")
			if !strings.HasPrefix(name, "Type") || basicTypeName.MatchString(name) {
				return true
			}
			prefixes := typeFilePrefixes[name]
			if prefixes == nil {
				prefixes = []string{strings.ToLower(strings.TrimPrefix(name, "Type"))}
			}
			if !slices.ContainsFunc(prefixes, hasPrefix) {
				found = append(found, t.at(n.Pos(), "kv.%s outside %s*.go: use dump.Commands", name, prefixes[0]))
			}
			return true
		})
	}
	return found
}
