package load

import (
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/test/history"
)

// Name returns the name of a key in a history. It includes the database, since each database has its own
// registers.
func Name(database int, key string) string { return fmt.Sprintf("%d/%s", database, key) }

// Split is the inverse of Name.
func Split(name string) (database int, key string) {
	number, key, _ := strings.Cut(name, "/")
	database, err := strconv.Atoi(number)
	if err != nil {
		panic(fmt.Sprintf("%q is not the name of a key", name))
	}
	return database, key
}

// Touched returns the sorted keys of a history, by database.
func Touched(ops []history.Operation) map[int][]string {
	seen := map[string]bool{}
	keys := map[int][]string{}
	for _, op := range ops {
		if seen[op.Key] {
			continue
		}
		seen[op.Key] = true
		db, key := Split(op.Key)
		keys[db] = append(keys[db], key)
	}
	for _, list := range keys {
		sort.Strings(list)
	}
	return keys
}
