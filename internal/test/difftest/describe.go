package difftest

import (
	"fmt"
	"go/format"
	"os"
	"slices"
	"strings"
	"testing"
)

// Describe generates the Go file at path from a real redis-server's metadata for the store's commands.
// Without write, it checks that the file is up to date.
func Describe(t *testing.T, addr, path string, write bool) {
	theirs := dial(t, StartRedis(t))
	useRESP3(t, theirs)
	var b strings.Builder
	b.WriteString("package command\n\n// Code generated from the COMMAND replies of redis-server " + version(t, theirs) + "; see doc.go. DO NOT EDIT.\n\nvar redis = map[string]Metadata{\n")
	for _, name := range names(t, dial(t, addr)) {
		info, err1 := theirs.call("COMMAND", "INFO", name)
		docs, err2 := theirs.call("COMMAND", "DOCS", name)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		if len(docs.list) == 2 { // otherwise it is newer than this Redis, or specific to the store
			fmt.Fprintf(&b, "%q: {%s},\n", name, about(info.list[0].list, docs.list[1]))
		}
	}
	want, err := format.Source([]byte(b.String() + "}\n"))
	if err != nil {
		t.Fatal(err)
	}
	if write {
		err = os.WriteFile(path, want, 0o644)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != string(want) {
		t.Errorf("%s differs from Redis' metadata (%v): run this test with -write", path, err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func version(t *testing.T, p *peer) string {
	r, err := p.call("HELLO", "3")
	if err != nil {
		t.Fatal(err)
	}
	return r.field("version").text
}

// names returns the store's commands and subcommands, sorted.
func names(t *testing.T, p *peer) (list []string) {
	r, err := p.call("COMMAND", "LIST", "FILTERBY", "PATTERN", "*")
	if err != nil || len(r.list) == 0 {
		t.Fatalf("COMMAND LIST: %v %v", r, err)
	}
	for _, n := range r.list {
		list = append(list, n.text)
	}
	slices.Sort(list)
	return list
}

// field returns the value of a map field, or an empty reply.
func (r reply) field(name string) reply {
	for i := 0; i+1 < len(r.list); i += 2 {
		if r.list[i].text == name {
			return r.list[i+1]
		}
	}
	return reply{}
}

func (r reply) words(prefix string) string {
	var all []string
	for _, w := range r.list {
		all = append(all, strings.TrimPrefix(w.text, prefix))
	}
	return strings.Join(all, " ")
}

// about formats the fields of command.Metadata.
func about(info []reply, docs reply) string {
	var specs []string
	for _, spec := range info[8].list {
		specs = append(specs, spec.field("flags").words(""))
	}
	text := fields("Arity", info[1].text, "Flags", info[2].words(""), "First", info[3].text, "Last", info[4].text, "Step", info[5].text,
		"Spec", strings.Join(specs, "|"), "ACL", info[6].words("@"), "Tips", info[7].words(""),
		"Since", docs.field("since").text, "Group", docs.field("group").text)
	if args := docs.field("arguments").list; len(args) > 0 {
		text += "\nArgs: " + arguments(args)
	}
	return text
}

func arguments(list []reply) string {
	text := "[]Arg{"
	for _, a := range list {
		text += "{" + fields("Name", a.field("name").text, "Type", a.field("type").text, "Token", a.field("token").text,
			"Flags", a.field("flags").words(""), "Key", a.field("key_spec_index").text)
		if of := a.field("arguments").list; len(of) > 0 {
			text += "Of: " + arguments(of)
		}
		text = strings.TrimSuffix(text, ", ") + "}, "
	}
	return strings.TrimSuffix(text, ", ") + "},"
}

// fields formats the non-zero fields. Arity, First, Last, Step and Key are numeric.
func fields(pairs ...string) string {
	text := ""
	for ; len(pairs) > 0; pairs = pairs[2:] {
		name, value := pairs[0], pairs[1]
		switch name {
		case "Arity", "First", "Last", "Step", "Key":
			if value != "" && value != "0" {
				text += name + ": " + value + ", "
			}
		default:
			if value != "" {
				text += fmt.Sprintf("%s: %q, ", name, value)
			}
		}
	}
	return text
}
