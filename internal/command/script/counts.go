package script

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// Counts are what INFO tells of the commands that a script has called.
type Counts struct {
	Commands map[string]Tally // by name; a subcommand's is "client|list"
	// Errors has how often they have answered an error, by its first word. The one that is the
	// script's own answer is left out, for it is counted with that.
	Errors map[string]int64
}

// Tally is how often a command ran, how often that ended with an error, and how often it was refused.
type Tally struct{ Calls, Failed, Rejected int64 }

// add counts a command. Its name is "" if there is none.
func (c *Counts) add(name string, refused bool, answer *command.Reply) {
	if c.Commands == nil {
		c.Commands = map[string]Tally{}
	}
	t := c.Commands[name]
	switch {
	case refused:
		t.Rejected++
	case answer.Kind == command.Error:
		t.Failed++
		fallthrough
	default:
		t.Calls++
	}
	c.Commands[name] = t
	if answer.Kind == command.Error {
		if c.Errors == nil {
			c.Errors = map[string]int64{}
		}
		c.Errors[firstWord(answer.Text+string(answer.Bytes))]++
	}
}

func firstWord(text string) string {
	word, _, _ := strings.Cut(text, " ")
	return word
}

// mark is the field of an error that a command has answered, as in Redis.
const mark = "ignore_error_stats_update"

// counted is the error of a command as a script sees it.
func counted(text string) *lua.Table {
	t := field("err", text)
	t.Set(mark, true)
	return t
}

// pass leaves out an error that the script answers with, if it has it from a command.
func (c *Counts) pass(v lua.Value) {
	t, ok := v.(*lua.Table)
	if !ok || t.Get(mark) != true {
		return
	}
	text, _ := t.Get("err").(string)
	if word := firstWord(text); c.Errors[word] > 0 {
		c.Errors[word]--
	}
}
