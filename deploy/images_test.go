package deploy_test

import (
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"github.com/distributedstorage/ds/internal/test/require"
)

const modulePrefix = "github.com/distributedstorage/ds/"

// listWords runs a command in the repository's root, as for an image, and returns the words that it prints.
func listWords(t *testing.T, name string, args ...string) []string {
	t.Helper()
	require.SkipInQuickRun(t, "starts "+name)
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = "..", t.Output()
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux")
	out, err := cmd.Output()
	require.NoError(t, err)
	return strings.Fields(string(out))
}

// describePrograms applies a template of go list to each of this module's packages that the images contain.
func describePrograms(t *testing.T, template string) []string {
	t.Helper()
	dockerfile := read(t, "../Dockerfile.router")
	_, programs, _ := strings.Cut(dockerfile, " -o /out/ ")
	programs, _, _ = strings.Cut(programs, "\n")
	if !strings.Contains(dockerfile, "go list -export "+programs+"\n") {
		t.Errorf("Dockerfile.router links %s, but compiles other packages", programs)
	}
	args := []string{"list", "-deps", "-f", "{{if and .Module .Module.Main}}" + template + "{{end}}"}
	return listWords(t, "go", append(args, strings.Fields(programs)...)...)
}

func TestImagesFetchOnlyTheirImports(t *testing.T) {
	imports := map[string]bool{}
	for _, name := range describePrograms(t, `{{join .Imports " "}}`) {
		host, _, _ := strings.Cut(name, "/")
		if strings.Contains(host, ".") && !strings.HasPrefix(name, modulePrefix) {
			imports[name] = true
		}
	}
	want := strings.Join(slices.Sorted(maps.Keys(imports)), "\n") + "\n"
	if read(t, "imports.txt") != want {
		t.Errorf("the programs' imports have changed; write these lines to deploy/imports.txt:\n%s", want)
	}
}

func TestImagesShareTheirBuildStage(t *testing.T) {
	comments := regexp.MustCompile(`(?m)^#.*\n`)
	readStage := func(file string) string {
		stage, _, _ := strings.Cut(read(t, file), "FROM scratch")
		return comments.ReplaceAllString(stage, "")
	}
	require.Equal(t, readStage("../Dockerfile.server"), readStage("../Dockerfile.router"))
}

func TestImagesCopyOnlyTheirSources(t *testing.T) {
	patterns, err := ignorefile.ReadAll(strings.NewReader(read(t, "../.dockerignore")))
	require.NoError(t, err)
	matcher, err := patternmatcher.New(patterns)
	require.NoError(t, err)
	needed := map[string]bool{"go.mod": true, "go.sum": true, "deploy/imports.txt": true}
	var template strings.Builder
	// The ignored files are those for other platforms.
	for _, field := range []string{"GoFiles", "SFiles", "EmbedFiles", "IgnoredGoFiles", "IgnoredOtherFiles"} {
		template.WriteString("{{range ." + field + "}}{{$.ImportPath}}/{{.}} {{end}}")
	}
	for _, file := range describePrograms(t, template.String()) {
		needed[strings.TrimPrefix(file, modulePrefix)] = !strings.HasSuffix(file, "_test.go")
	}
	for _, file := range listWords(t, "git", "ls-files") {
		isIgnored, err := matcher.MatchesOrParentMatches(file)
		require.NoError(t, err)
		_, statErr := os.Stat(path.Join("..", file)) // Git also lists a file whose deletion is not staged
		switch {
		case isIgnored && needed[file]:
			t.Errorf(".dockerignore excludes %s, which the programs need", file)
		case !isIgnored && !needed[file] && statErr == nil:
			t.Errorf("the programs do not need %s: exclude it in .dockerignore", file)
		}
	}
}
