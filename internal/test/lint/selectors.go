package lint

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	selectorFlag    = regexp.MustCompile(` -(?:run|skip)[ =](\S+)`)
	shellAssignment = regexp.MustCompile(`(\w+)\+?='([^'\n]*)'`)
	shellVariable   = regexp.MustCompile(`\$\w+`)
	packageArgument = regexp.MustCompile(`[ "]\./([\w/.]+)`)
	innermostGroup  = regexp.MustCompile(`\(([^()]*)\)`)
)

// staleTestSelectors finds names in the -run and -skip patterns of the Makefile and the deploy scripts that
// match no test in the packages of their command. go test succeeds in that case, so a renamed test would
// silently stop running.
func staleTestSelectors(t *tree) (found []finding) {
	for _, f := range t.files {
		if f.path != "Makefile" && (f.dir() != "deploy" || path.Ext(f.path) != ".sh") {
			continue
		}
		for n, line := range strings.Split(expandVariables(string(f.text)), "\n") {
			for _, flag := range selectorFlag.FindAllStringSubmatch(line, -1) {
				if strings.HasPrefix(flag[1], `"$(`) {
					continue // computed from the tests' directives
				}
				tests := testNames(t, packageArgument.FindAllStringSubmatch(line, -1))
				for _, name := range alternatives(strings.Trim(flag[1], `"'`)) {
					pattern, err := regexp.Compile(name)
					if name != "^$" && (err != nil || !slices.ContainsFunc(tests, pattern.MatchString)) {
						found = append(found, finding{f.path, n + 1, fmt.Sprintf("%s matches no test: update the pattern", name)})
					}
				}
			}
		}
	}
	return found
}

// expandVariables substitutes the shell variables that a script sets to single-quoted strings.
// It also undoes make's doubling of the dollar sign.
func expandVariables(script string) string {
	values := map[string]string{}
	for _, m := range shellAssignment.FindAllStringSubmatch(script, -1) {
		values[m[1]] += m[2]
	}
	return shellVariable.ReplaceAllStringFunc(strings.ReplaceAll(script, "$$", "$"), func(use string) string {
		if value, ok := values[use[1:]]; ok {
			return value
		}
		return use
	})
}

// alternatives expands a pattern such as ^Test(A|B)$|C into ^TestA$, ^TestB$ and C.
func alternatives(pattern string) (all []string) {
	group := innermostGroup.FindStringSubmatchIndex(pattern)
	if group == nil {
		return strings.Split(pattern, "|")
	}
	for _, choice := range strings.Split(pattern[group[2]:group[3]], "|") {
		all = append(all, alternatives(pattern[:group[0]]+choice+pattern[group[1]:])...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// testNames returns the tests in the packages that packageArgument matched, or all tests if it matched none.
func testNames(t *tree, packages [][]string) (names []string) {
	for _, f := range t.files {
		selected := len(packages) == 0 || slices.ContainsFunc(packages, func(m []string) bool {
			dir, recursive := strings.CutSuffix(m[1], "...")
			return f.dir() == dir || recursive && strings.HasPrefix(f.path, dir)
		})
		if !selected || f.ast == nil || !f.isTest() {
			continue
		}
		for _, decl := range f.ast.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(fn.Name.Name, "Test") {
				names = append(names, fn.Name.Name)
			}
		}
	}
	return names
}
