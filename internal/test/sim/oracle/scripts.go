package oracle

import (
	"strconv"
	"strings"
)

// The model of what scripts do besides commands on collections. Some of these statements are no commands:
//
//	work N      computes for N percent of a time slice
//	hold N      uses N thousandths of the memory budget
//	spin        never ends
//	walk KEY N  increments N counters, each of which names the next
//	scan        lists the database in pages of one key

// KeySet is a bit set of the keys of a collection history.
type KeySet uint64

const (
	firstDatabase KeySet = 1<<DatabaseKeys - 1
	firstCounters KeySet = (1<<Counters - 1) << CollectionKeys
	firstStrings  KeySet = (1<<StringKeys - 1) << (CollectionKeys + Counters)
)

// Swapped returns the keys of the same names in the other database.
func (s KeySet) Swapped() KeySet { return s>>DatabaseKeys | s&firstDatabase<<DatabaseKeys }

// Counter returns the name of counter n, modulo their number.
func Counter(n int) string { return CollectionKey(CollectionKeys + n%Counters) }

// NextCounter returns the key that a walk visits after it has raised the counter key to value.
func NextCounter(key string, value int) string {
	return Counter(keyNumber(key) - CollectionKeys + 1 + value%3)
}

// Lists reports whether the statement depends on all keys of its database.
func (s *Statement) Lists() bool {
	return s.Argv[0] == "keys" || s.Argv[0] == "scan" || s.Argv[0] == "dbsize"
}

// applyScripted runs a statement of a script or a command on a string, and reports whether s is one.
func (ks *keyspace) applyScripted(s *Statement) (reply string, known bool) {
	switch s.Argv[0] {
	case "work", "hold":
		return replyOK, true
	case "keys", "scan":
		return strings.Join(ks.listNames(s.DB), " "), true
	case "dbsize":
		return strconv.Itoa(len(ks.listNames(s.DB))), true
	case "incr":
		return strconv.Itoa(ks.increment(s.key(1))), true
	case "walk":
		values, key := make([]string, s.number(2)), s.Argv[1]
		for i := range values {
			n := ks.increment(s.DB*DatabaseKeys + keyNumber(key))
			values[i], key = strconv.Itoa(n), NextCounter(key, n)
		}
		return strings.Join(values, " "), true
	case "get":
		switch members, ok := ks.open(s.key(1), "string"); {
		case !ok:
			return replyWrongType, true
		case members != nil:
			return join(members), true
		}
		return replyNil, true
	}
	return "", false
}

// listNames returns the keys of a database in alphabetical order.
func (ks *keyspace) listNames(db int) (names []string) {
	for n, v := range ks[db*DatabaseKeys:][:DatabaseKeys] {
		if v != nil {
			names = append(names, CollectionKey(n))
		}
	}
	return names
}

func (ks *keyspace) increment(counter int) int {
	members, _ := ks.open(counter, "string")
	n, _ := strconv.Atoi(join(members))
	ks.save(counter, "string", []member{{name: strconv.Itoa(n + 1)}})
	return n + 1
}
