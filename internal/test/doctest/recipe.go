package doctest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Recipe is a section of numbered steps on several sites. Its commands are in console blocks. Each has the name of
// its site as the prompt, and is followed by its output.
type Recipe struct {
	place string // file and heading
	steps []step
}

type step struct {
	text     string // the first line, without the number
	commands []siteCommand
}

type siteCommand struct {
	Block
	site   string
	output string
}

// Shell is where the commands of one site run.
type Shell struct {
	Dir string
	Env []string
}

// Reader does what a recipe asks for.
type Reader struct {
	Sites map[string]Shell // by prompt
	// Actions has what a step describes without a command, by a phrase of the step's first line. An action runs before
	// the step's commands.
	Actions map[string]func()
	Logf    func(format string, args ...any)
}

var (
	stepPattern   = regexp.MustCompile(`^\d+\. (.*)`)
	promptPattern = regexp.MustCompile(`^([a-z]+)\$ (.*)`)
)

// ReadRecipes returns the sections of a page that have such commands, by heading.
func ReadRecipes(page string) (map[string]Recipe, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	p := recipeParser{page: filepath.Base(page), recipes: map[string]Recipe{}}
	for n, line := range strings.Split(string(text), "\n") {
		if err := p.parseLine(fmt.Sprintf("%s:%d", p.page, n+1), line); err != nil {
			return nil, err
		}
	}
	return p.recipes, nil
}

type recipeParser struct {
	page    string
	recipes map[string]Recipe
	heading string
	steps   []step // of that heading

	inConsole bool
	indent    string // of that block
}

func (p *recipeParser) parseLine(place, line string) error {
	content := strings.TrimLeft(line, " ")
	switch {
	case content == "```console":
		p.inConsole, p.indent = true, strings.TrimSuffix(line, content)
	case content == "```":
		p.inConsole = false
	case p.inConsole:
		return p.parseConsoleLine(place, strings.TrimPrefix(line, p.indent))
	case strings.HasPrefix(line, "#"):
		p.heading, p.steps = strings.TrimLeft(line, "# "), nil
	case stepPattern.MatchString(line):
		p.steps = append(p.steps, step{text: stepPattern.FindStringSubmatch(line)[1]})
		if _, hasCommands := p.recipes[p.heading]; hasCommands {
			p.saveRecipe()
		}
	}
	return nil
}

func (p *recipeParser) saveRecipe() {
	p.recipes[p.heading] = Recipe{place: p.page + ", " + p.heading, steps: p.steps}
}

func (p *recipeParser) parseConsoleLine(place, line string) error {
	if len(p.steps) == 0 {
		return fmt.Errorf("%s: the block is not in a numbered step", place)
	}
	current := &p.steps[len(p.steps)-1]
	if m := promptPattern.FindStringSubmatch(line); m != nil {
		current.commands = append(current.commands, siteCommand{Block: Block{Place: place, Text: m[2]}, site: m[1]})
	} else if len(current.commands) > 0 {
		current.commands[len(current.commands)-1].output += line + "\n"
	} else {
		return fmt.Errorf("%s: the command lacks a site's prompt", place)
	}
	p.saveRecipe()
	return nil
}

// Follow runs the steps in order. It returns an error if a command fails, or prints something else than the page shows.
func (r Reader) Follow(ctx context.Context, recipe Recipe) error {
	if len(recipe.steps) == 0 {
		return errors.New("the page has no such recipe")
	}
	pending := maps.Clone(r.Actions)
	for _, s := range recipe.steps {
		for _, phrase := range slices.Sorted(maps.Keys(pending)) {
			if strings.Contains(s.text, phrase) {
				pending[phrase]()
				delete(pending, phrase)
			}
		}
		for _, c := range s.commands {
			if err := r.runCommand(ctx, c); err != nil {
				return err
			}
		}
	}
	if len(pending) > 0 {
		return fmt.Errorf("%s: no step says %q", recipe.place, slices.Sorted(maps.Keys(pending)))
	}
	return nil
}

// queryPattern matches the commands that change nothing, and whose output may lag behind the step before them.
var queryPattern = regexp.MustCompile(` (status|dbsize)$`)

// queryPause is the pause before a query is repeated.
const queryPause = 200 * time.Millisecond

// runCommand repeats a query until it shows the page's output, or ctx ends. Any other command gets one attempt.
func (r Reader) runCommand(ctx context.Context, c siteCommand) error {
	shell, ok := r.Sites[c.site]
	if !ok {
		return fmt.Errorf("%s: there is no site %q", c.Place, c.site)
	}
	if !queryPattern.MatchString(c.Text) {
		return r.compareOutput(ctx, c, shell)
	}
	c.Text += " || [ $? = 1 ]" // the store needs attention, as its output says
	var mismatch error
	for {
		err := r.compareOutput(ctx, c, shell)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return cmp.Or(mismatch, err)
		}
		mismatch = err
		time.Sleep(queryPause)
	}
}

func (r Reader) compareOutput(ctx context.Context, c siteCommand, shell Shell) error {
	out, err := c.Paste(ctx, shell.Dir, shell.Env)
	if err != nil {
		return err
	}
	if !matchesOutput(c.output, out) {
		return fmt.Errorf("%s: %s prints\n%sbut the page shows\n%s", c.Place, c.Text, out, c.output)
	}
	r.Logf("%s\n%s$ %s\n%s", c.Place, c.site, c.Text, out)
	return nil
}

// progressPattern matches the lines that dsctl prints only during a long wait.
var progressPattern = regexp.MustCompile(`(?m)^waiting: .*`)

// variablePattern matches the parts of an output that differ between runs: times, durations and the archive's location.
var variablePattern = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z|\b(?:\d[\d.]* ?(?:ms|s|m|h))+\b|(?:s3://|\B/)[\w/-]+`)

// matchesOutput compares an output with the page's, in which "…" stands for any text. It ignores line wrapping.
func matchesOutput(shown, printed string) bool {
	normalize := func(text string) string {
		return strings.Join(strings.Fields(variablePattern.ReplaceAllString(text, "*")), " ")
	}
	pattern := regexp.MustCompile(` ?… ?`).ReplaceAllString(regexp.QuoteMeta(normalize(shown)), ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(normalize(progressPattern.ReplaceAllString(printed, "")))
}
