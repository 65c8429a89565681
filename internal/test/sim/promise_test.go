package sim

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

var rewritePromises = flag.Bool("rewrite-promises", false, "write anew what scenarios promise, and their traces")

// answer is what a client was told, as a scenario promises it.
type answer struct {
	tag  uint64
	text string
}

// answers puts answers into the order in which they were asked for: which of them is there first is
// no promise.
func answers(told []answer) (text string) {
	slices.SortStableFunc(told, func(a, b answer) int {
		return cmp.Or(cmp.Compare(a.tag, b.tag), cmp.Compare(a.text, b.text))
	})
	for _, a := range told {
		text += a.text
	}
	return text
}

func (s *scenario) reply(r step.Reply, b []byte) {
	for _, key := range listed(r, b) {
		s.tell(r.Tag, string(key), string(key))
	}
	if r.Code != step.ReplyList {
		s.tell(r.Tag, s.text(r, b, s.w.Head), s.text(r, b, s.w.record))
	}
}

// tell notes an answer, once as it is and once as it is promised.
func (s *scenario) tell(tag uint64, text, promised string) {
	s.w.Printf("%s → %s", s.asks[tag], text)
	s.told = append(s.told, answer{tag, fmt.Sprintf("%s → %s\n", s.asks[tag], promised)})
}

// listed is the keys of an answer that lists some.
func listed(r step.Reply, b []byte) (keys [][]byte) {
	var e wire.Entry
	if r.Code == step.ReplyList {
		for rest, ok := wire.NextEntry(b, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

func (s *scenario) text(r step.Reply, b []byte, head func(kv.Head) string) (text string) {
	switch r.Code {
	case command.OK:
		text = "OK"
	case command.Nil:
		text = "nil"
	case command.Bulk:
		text = short(b)
	case command.Int:
		text = strconv.FormatInt(r.N, 10)
	case command.Error:
		text = r.Text
	case oracle.HeadCode:
		h := oracle.DecodeHead(b)
		h.Expiry = h.Until
		text = head(h.Head)
		if h.Until != 0 {
			text += fmt.Sprintf(", for %d ms", h.Left)
		}
	case step.ReplyFault:
		text = r.Fault.Prefix()
	case step.ReplyWhy:
		text = s.why(b, head)
	default:
		text = fmt.Sprintf("code %d", r.Code)
	}
	return text
}

func (s *scenario) why(b []byte, head func(kv.Head) string) string {
	w, err := status.DecodeWhy(b)
	if err != nil {
		return err.Error()
	}
	newest := kv.Head{}
	for _, c := range w.Copies {
		if newest.Version.Less(c.Head.Version) {
			newest = c.Head
		}
	}
	text := fmt.Sprintf("home %d buffered %v", w.Home, w.Buffered)
	for _, c := range w.Copies {
		text += fmt.Sprintf("; %d %s", c.Server, c.State)
		if c.Known {
			text += " " + head(c.Head)
			text += older(c.Head, newest)
		}
		if c.Owed {
			text += " owed"
		}
	}
	return text
}

// record shows a record as it is promised: its version is the store's own affair.
func (w *World) record(h kv.Head) string {
	name, _, _ := strings.Cut(w.Head(h), "@")
	if h.Exists() && h.Expiry != 0 {
		name += fmt.Sprintf(" until %+d", h.Expiry-baseWall)
	}
	return name
}

func older(h, newest kv.Head) string {
	if h.Exists() && h.Version.Less(newest.Version) {
		return " (older)"
	}
	return ""
}

func (s *scenario) state() string {
	var b strings.Builder
	for _, st := range s.w.Router.Servers() {
		fmt.Fprintf(&b, "server %d %s owed %d dirty %d\n", st.Number, st.State, st.Owed, st.Dirty)
	}
	c := s.w.Router.Convergence()
	fmt.Fprintf(&b, "converged %v owed %d dirty %d buffered %d\n", c.Converged, c.Owed, c.Dirty, c.Buffered)
	return b.String()
}

// stored tells what each volume holds: that one is older than another too, but not its version.
func (s *scenario) stored(input string) string {
	var b strings.Builder
	for word := range strings.Lines(input) {
		word = strings.TrimSpace(word)
		fmt.Fprintf(&b, "%s:", word)
		key, newest := s.key(word, 0), kv.Head{}
		for _, srv := range s.w.Servers {
			if srv.store != nil {
				if h, _ := srv.store.Head(0, key); newest.Version.Less(h.Version) {
					newest = h
				}
			}
		}
		for _, srv := range s.w.Servers {
			if srv.store == nil {
				continue
			}
			h, v, _, _ := srv.store.Read(0, key, nil)
			if h.Exists() {
				fmt.Fprintf(&b, " %d %s %s%s", srv.number, s.w.record(h), short(v), older(h, newest))
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}

// heading is a command as the trace has it.
func heading(d *datadriven.TestData) string {
	text := "\n> " + d.Cmd
	for _, a := range d.CmdArgs {
		text += " " + a.String()
	}
	for line := range strings.Lines(d.Input) {
		text += "\n> " + strings.TrimSpace(line)
	}
	return text + "\n"
}

// checkTrace compares all that happened in a scenario with its file, or writes that.
func (s *scenario) checkTrace(name string, rewrite bool) {
	now := strings.TrimPrefix(s.log.String(), "\n")
	if rewrite {
		if err := os.WriteFile(name, []byte(now), 0o644); err != nil {
			s.t.Fatal(err)
		}
		return
	}
	b, err := os.ReadFile(name)
	if err != nil {
		s.t.Fatal(err)
	}
	was, is := strings.SplitAfter(string(b), "\n"), strings.SplitAfter(now, "\n")
	for i := range max(len(was), len(is)) {
		if i < len(was) && i < len(is) && was[i] == is[i] {
			continue
		}
		part := func(lines []string) string { return strings.Join(lines[min(i, len(lines)):min(i+5, len(lines))], "") }
		s.t.Errorf("All promises are kept, but in another way: from line %d on %s had\n%s\nand has\n%s\n"+
			"If that is meant: go test ./internal/test/sim -run TestScenarios -rewrite", i+1, name, part(was), part(is))
		return
	}
}
