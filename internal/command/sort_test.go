package command_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/keyspace"
)

func TestSort(t *testing.T) {
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		rpush l 3 10 2 1 → 4
		sort l → [1 2 3 10]
		sort l alpha desc limit 1 2 → [2 10]
		sort l limit 9223372036854775807 9223372036854775807 → []
		sort l by nosort desc limit -5 3 → [1 2 10]
		set w1 5 → OK
		set w2 -1 → OK
		hset h2 f two → 1
		sort l by w* get # get h*->f → [2 two 10 nil 3 nil 1 nil]
		sort l by w* alpha → [3 10 2 1]
		sort l get w* store l → 4 (overwritten sortstore)
		llen l → 4
		sort none store l → 0 (del)
		sadd s b a → 2
		sort s → ` + command.ErrSortWeight + `
		sort s limit 0 0 store w1 → ` + command.ErrSortWeight + `
		sort s by nosort store w1 → 2 (overwritten type_changed sortstore)
		sort_ro s store x → ERR syntax error
		sort h2 → WRONGTYPE`)
}

// A sort that exceeds one batch takes several passes, and one that would take too many is refused.
func TestSortInPasses(t *testing.T) {
	defer func(bytes int) { *command.SortBatchBytes = bytes }(*command.SortBatchBytes)
	*command.SortBatchBytes = 10 * (command.SortItemOverhead + 3)
	var shuffled []string
	for i := range 400 {
		shuffled = append(shuffled, fmt.Sprint(100+i*7%400))
	}
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		rpush l ` + strings.Join(shuffled, " ") + ` → 400
		sort l limit 5 315 → [` + keyspace.Numbered("#", 105, 420) + `]
		sort l by none* alpha limit 0 35 → [` + strings.Join(shuffled[:35], " ") + `]
		sort l limit 5 316 → ` + command.ErrSortTooLarge + `
		sort l store l → ` + command.ErrSortTooLarge + `
		lindex l 1 → 107`)
}

func TestSortInCluster(t *testing.T) {
	for options, allowed := range map[string]bool{
		"by nosort get #": true, "by {a}w* get x{a}*->f": true,
		"by w*": false, "get {b}*": false, "get *{a}": false, "get {a*}": false, "get {}{a}*": false,
	} {
		var argv [][]byte
		for word := range strings.FieldsSeq("sort {a}list " + options) {
			argv = append(argv, []byte(word))
		}
		if text := command.CheckSortSlots(argv); (text == "") != allowed {
			t.Errorf("%s: %q", options, text)
		}
	}
}
