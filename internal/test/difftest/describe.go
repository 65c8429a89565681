package difftest

import (
	"fmt"
	"go/format"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	commands "github.com/distributedstorage/ds/internal/command"
)

// Describe generates two Go files in dir from a real redis-server's metadata: one for all its commands of
// lists, hashes, sets and sorted sets, and one for the store's other commands. Without write, it checks that
// the files are up to date.
func Describe(t *testing.T, addr, dir string, write bool) {
	theirs := dial(t, StartRedis(t))
	useRESP3(t, theirs)
	docs, err := theirs.call("COMMAND", "DOCS")
	if err != nil {
		t.Fatal(err)
	}
	collections := slices.DeleteFunc(names(t, theirs), func(name string) bool {
		return !(&commands.Metadata{Group: docs.field(name).field("group").text}).OnCollection()
	})
	others := slices.DeleteFunc(names(t, dial(t, addr)), func(name string) bool { return slices.Contains(collections, name) })
	describeCommands(t, theirs, others, "redis", filepath.Join(dir, "redis.go"), write)
	describeCommands(t, theirs, collections, "redisCollections", filepath.Join(dir, "redis_collections.go"), write)
}

// describeCommands generates or checks one file, which declares variable.
func describeCommands(t *testing.T, theirs *peer, list []string, variable, path string, write bool) {
	var b strings.Builder
	b.WriteString("package command\n\n// Code generated from the COMMAND replies of redis-server " + version(t, theirs) + "; see doc.go. DO NOT EDIT.\n\nvar " + variable + " = map[string]Metadata{\n")
	for _, name := range list {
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
	numKeys := ""
	for _, spec := range info[8].list {
		if spec.field("find_keys").field("type").text == "keynum" {
			numKeys = spec.field("begin_search").field("spec").field("index").text
		}
		specs = append(specs, spec.field("flags").words(""))
	}
	text := fields("Arity", info[1].text, "Flags", info[2].words(""), "First", info[3].text, "Last", info[4].text, "Step", info[5].text,
		"NumKeys", numKeys, "Spec", strings.Join(specs, "|"), "ACL", info[6].words("@"), "Tips", info[7].words(""),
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

// fields formats the non-zero fields. Arity, First, Last, Step, NumKeys and Key are numeric.
func fields(pairs ...string) string {
	text := ""
	for ; len(pairs) > 0; pairs = pairs[2:] {
		name, value := pairs[0], pairs[1]
		switch name {
		case "Arity", "First", "Last", "Step", "NumKeys", "Key":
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
