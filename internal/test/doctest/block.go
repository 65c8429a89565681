package doctest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// Block is one or more shell commands in a document.
type Block struct {
	Place string // file:line
	Text  string
}

// commandPattern matches fenced sh blocks, including those indented within a list, and inline commands.
var commandPattern = regexp.MustCompile("(?ms)^( *)```sh\n(.*?)^ *```$|`((?:DS_\\w+=\\S+ )?(?:make|go|redis-cli|dsctl|openssl|docker|deploy/\\w+) [^`]+)`")

// runbook matches the pages whose inline commands are run too, because readers must type them.
var runbook = regexp.MustCompile(`^(README|settings|security|high-availability|monitoring|upgrading|troubleshooting|recovery)\.md$`)

// pages returns the README, followed by the pages of docs in the order of the README's table of pages.
// All blocks run on one store, so a page can rely on the state that earlier pages leave.
func pages(root string) ([]string, error) {
	readme := filepath.Join(root, "README.md")
	text, err := os.ReadFile(readme)
	if err != nil {
		return nil, err
	}
	files, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	if err != nil {
		return nil, err
	}
	references, err := filepath.Glob(filepath.Join(root, "docs", "reference", "*.md"))
	if err != nil {
		return nil, err
	}
	files = append(files, references...)
	_, table, _ := strings.Cut(string(text), "\n## Documentation\n")
	position := func(path string) int {
		link, _ := filepath.Rel(root, path) // path is below root
		return strings.Index(table, "("+link+")")
	}
	for _, path := range files {
		if position(path) < 0 {
			return nil, fmt.Errorf("%s is missing from the README's table of pages", path)
		}
	}
	slices.SortFunc(files, func(a, b string) int { return position(a) - position(b) })
	return append([]string{readme}, files...), nil
}

// Blocks lists the blocks of all pages, in order. An inline command is listed once, and only for a runbook
// page.
func Blocks(root string) (list []Block, err error) {
	files, err := pages(root)
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	for _, path := range files {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(path)
		for _, m := range commandPattern.FindAllStringSubmatchIndex(string(text), -1) {
			b := Block{Place: fmt.Sprintf("%s:%d", name, 1+strings.Count(string(text[:m[0]]), "\n"))}
			if m[2] >= 0 {
				indent, body := string(text[m[2]:m[3]]), string(text[m[4]:m[5]])
				b.Text = strings.ReplaceAll("\n"+body, "\n"+indent, "\n")[1:]
			} else if b.Text = string(text[m[6]:m[7]]) + "\n"; known[b.Text] || !runbook.MatchString(name) {
				continue
			}
			known[b.Text] = true
			list = append(list, b)
		}
	}
	return list, nil
}

// Hosts reports whether the commands need several hosts.
func (b Block) Hosts() bool { return strings.Contains(b.Text, "ssh ") }

// Containers reports whether the commands need containers, on this host.
func (b Block) Containers() bool {
	return !b.Hosts() && (strings.Contains(b.Text, "deploy/") || strings.Contains(b.Text, "docker"))
}

// endMarker is printed after the last command.
const endMarker = "that was all of it"

// Paste runs the commands as if pasted into a terminal, where a command that reads stdin consumes those
// after it. It returns their output. It returns an error if a command fails, is consumed, or lacks the reply
// that its comment shows. Canceling ctx interrupts the commands like Ctrl-C. It refuses commands that name a
// bucket, which may belong to anyone.
func (b Block) Paste(ctx context.Context, dir string, env []string) (string, error) {
	if strings.Contains(b.Text, "s3://") {
		return "", fmt.Errorf("%s: replace the bucket with a directory before the commands run", b.Place)
	}
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail")
	cmd.Dir, cmd.Env = dir, env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.Stdin = strings.NewReader(b.Text + "\necho '" + endMarker + "'\n")
	printed, err := cmd.CombinedOutput()
	out, all := strings.CutSuffix(string(printed), endMarker+"\n")
	if err == nil && !all {
		err = fmt.Errorf("a command swallowed the following commands as its input")
	} else if err == nil {
		err = b.checkReplies(out)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s\n%s", b.Place, err, b.Text, out)
	}
	return out, err
}

// replyPattern matches a line of redis-cli with a comment, which begins with the reply.
var replyPattern = regexp.MustCompile(`(?m)^redis-cli .* # (?:\(error\) )?"?([^":,\n]+)`)

// checkReplies is needed because redis-cli exits with 0 after an error reply.
func (b Block) checkReplies(out string) error {
	rest := "\n" + out
	for _, m := range replyPattern.FindAllStringSubmatch(b.Text, -1) {
		var found bool
		if _, rest, found = strings.Cut(rest, "\n"+m[1]); !found {
			return fmt.Errorf("the output lacks the reply of: %s", m[0])
		}
	}
	return nil
}

// Tool writes a one-line shell script to dir, to replace a real program on PATH.
func Tool(dir, name, line string) error {
	return os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+line+"\n"), 0o755)
}
