package aof

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// FindKeys returns the keys among a command's arguments.
func FindKeys(words []string) (keys []string) {
	argv := make([][]byte, len(words))
	for i, word := range words {
		argv[i] = []byte(word[:min(len(word), spec.MaxName)]) // only names, options and counts matter
	}
	row := spec.Lookup(argv)
	if row == nil || !row.AcceptsArgCount(len(argv)) || !row.HasKeys() {
		return nil
	}
	for i := range row.KeyIndexes(argv) {
		keys = append(keys, words[i])
	}
	return keys
}

// SplitByKey returns a command for each key of an MSET, DEL or UNLINK, and any other command as it is.
func SplitByKey(words []string) (commands [][]string) {
	var step int
	switch strings.ToUpper(words[0]) {
	case "MSET":
		step = 2
	case "DEL", "UNLINK":
		step = 1
	default:
		return [][]string{words}
	}
	for args := range slices.Chunk(words[1:], step) {
		commands = append(commands, slices.Concat(words[:1], args))
	}
	return commands
}
