package lint

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
)

// packageDocs requires a doc.go in every package, with a comment that begins "Package name". A program's
// comment begins "Command name", and may stand in its main.go.
func packageDocs(t *tree) (found []finding) {
	types := newTypes(t)
	for _, dir := range types.dirs() {
		doc, home := packageDoc(types.files[dir])
		first := types.files[dir][0]
		program := first.ast.Name.Name == "main"
		if home == nil || !program && path.Base(home.path) != "doc.go" {
			found = append(found, t.at(first.ast.Package, "no doc.go with the package's comment: say in one sentence what the package does"))
			continue
		}
		if text := docFault(doc, dir, program); text != "" {
			found = append(found, t.at(home.ast.Package, "%s", text))
		}
	}
	return found
}

// packageDoc returns the package comment and its file.
func packageDoc(files []*file) (*ast.CommentGroup, *file) {
	for _, f := range files {
		if f.ast.Doc != nil {
			return f.ast.Doc, f
		}
	}
	return nil, nil
}

func docFault(doc *ast.CommentGroup, dir string, program bool) string {
	start := "Package " + path.Base(dir) + " "
	if program {
		start = "Command " + path.Base(dir) + " "
	}
	text := strings.Join(strings.Fields(doc.Text()), " ")
	if !strings.HasPrefix(text, start) {
		return "the package comment must begin with \"" + start + "…\""
	}
	return ""
}

// pathReference matches a file reference in a document: a path from the root, or a relative link.
var pathReference = regexp.MustCompile("`((?:internal|client|embed|services|chaos|e2e|deploy|docs)/[^` ]+)`|\\]\\(([^):#]+)[)#]")

// documentPaths finds documents that name files which do not exist.
func documentPaths(t *tree) (found []finding) {
	for _, f := range t.files {
		for n, line := range strings.Split(string(f.text), "\n") {
			if path.Ext(f.path) != ".md" {
				break
			}
			for _, m := range pathReference.FindAllStringSubmatch(line, -1) {
				name := m[1]
				if name == "" {
					name = path.Join(f.dir(), m[2])
				}
				if !slices.ContainsFunc(t.files, func(g *file) bool { hit, _ := path.Match(name, g.path); return hit || g.in(name) }) {
					found = append(found, finding{f.path, n + 1, name + " does not exist: update or remove the reference"})
				}
			}
		}
	}
	return found
}

// runbookPage matches the pages on which every command must be run. Their other blocks are output (text) or
// configuration (yaml).
var runbookPage = regexp.MustCompile(`^(README|docs/(reference/settings|security|monitoring|upgrading|troubleshooting|recovery))\.md$`)

// commandBlocks finds blocks of commands in the README and the handbook that no test runs.
func commandBlocks(t *tree) (found []finding) {
	for _, f := range t.files {
		inside := false
		for n, line := range strings.Split(string(f.text), "\n") {
			language, fence := strings.CutPrefix(strings.TrimSpace(line), "```")
			if !fence || !runbookPage.MatchString(f.path) {
				continue
			}
			if inside = !inside; inside && !slices.Contains([]string{"sh", "text", "yaml"}, language) {
				found = append(found, finding{f.path, n + 1, "no test runs this block: begin it with ```sh, without prompts, and see whether go test ./internal/test/doctest can"})
			}
		}
	}
	return found
}

var (
	// toHeading matches a link to a heading in the same or another document.
	toHeading = regexp.MustCompile(`\]\(([^):#]*)#([^)]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	// notInAnchor matches the characters of a heading that its anchor omits.
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// documentLinks finds links to headings that do not exist.
func documentLinks(t *tree) (found []finding) {
	headings := map[string]bool{}
	for _, f := range t.files {
		for _, m := range heading.FindAllStringSubmatch(string(f.text), -1) {
			headings[f.path+"#"+strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	for _, f := range t.files {
		for n, line := range strings.Split(string(f.text), "\n") {
			if path.Ext(f.path) != ".md" {
				break
			}
			for _, m := range toHeading.FindAllStringSubmatch(line, -1) {
				to := f.path
				if m[1] != "" {
					to = path.Join(f.dir(), m[1])
				}
				if !headings[to+"#"+m[2]] {
					found = append(found, finding{f.path, n + 1, "there is no heading " + to + "#" + m[2]})
				}
			}
		}
	}
	return found
}
