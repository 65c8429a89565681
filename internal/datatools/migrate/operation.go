package migrate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// This file translates the commands of a replication stream into operations. It does no I/O.

// keyRef names a key.
type keyRef struct {
	db  int
	key string
}

func (k keyRef) String() string { return fmt.Sprintf("%.80q in database %d", k.key, k.db) }

// effect says what an operation does to the keys that it writes.
type effect uint8

const (
	modifies effect = iota // the result depends on their state
	replaces               // the result does not depend on the key's state
	removes                // it deletes the key
	moves                  // it moves the first key onto the second
	retimes                // it holds or releases an expiry (see deadlines), and is not a change of the source
)

// operation is a command for the store, with the keys that it involves.
type operation struct {
	db            int
	words         []string
	effect        effect
	writes, reads []keyRef
	refusal       string // why the store can't run it, as a reason for leaving its keys out
	continues     bool   // the next operation belongs to the same transaction of the source

	// uncertain means that its result may differ in the store, as when it reads keys that it does not name.
	uncertain bool

	expired  bool        // it deletes only what has reached its expiry
	restates bool        // it comes from a snapshot, so the key may have had this state before
	releases []operation // run instead of it if it is skipped; see deadlines.track
}

func (o *operation) size() (bytes int64) {
	for _, word := range o.words {
		bytes += int64(len(word))
	}
	return bytes
}

// translator converts commands for one database. A replication stream has only the commands that took effect,
// so it drops their conditions. It also makes each expiry an absolute time in milliseconds on the store's
// clock.
type translator struct {
	db         int
	receivedAt int64 // on the store's clock; Redis 6 propagates relative expiries
	clockShift int64 // see node.clockShift
}

// translate returns the operations for a write command, which has at least one argument. It may modify words.
// A malformed command is passed on, for the store to refuse.
func (t translator) translate(words []string) []operation {
	words[0] = strings.ToUpper(words[0])
	name, key, n := words[0], words[1], len(words)
	switch {
	case name == "DEL" || name == "UNLINK":
		ops := make([]operation, n-1)
		for i, key := range words[1:] {
			ops[i] = t.onKey(removes, "DEL", key)
		}
		return ops
	case name == "MSET" || name == "MSETNX" || name == "SETNX" || name == "GETSET":
		return t.setPairs(words[1:], nil)
	case name == "MSETEX" && respclient.ToInt(key) > 0 && respclient.ToInt(key) < int64(n/2):
		end := 2 + 2*respclient.ToInt(key)
		return t.setPairs(words[2:end], words[end:])
	case name == "SET" && n >= 3:
		return t.setPairs(words[1:3], words[3:])
	case (name == "SETEX" || name == "PSETEX") && n == 4:
		return t.setPairs([]string{key, words[3]}, []string{expiryOptions[name], words[2]})
	case name == "HSETEX" && n >= 6:
		return t.setFields(words)
	case name[0] == 'H' && expiryOptions[name[1:]] != "" && n >= 6:
		words[0], words[2] = "HPEXPIREAT", t.absolute(expiryOptions[name[1:]], words[2])
	case expiryOptions[name] != "" && n >= 3:
		words = []string{"PEXPIREAT", key, t.absolute(expiryOptions[name], words[2])}
	case (name == "RESTORE" || name == "RESTORE-ASKING") && n >= 4:
		return []operation{t.restore(words)}
	case name == "XADD" || name == "XTRIM":
		return []operation{t.trim(words)}
	case n >= 3:
		return []operation{t.locateKeys(words)}
	}
	return []operation{t.onKey(modifies, words...)}
}

// mayBeRenamedFlush reports whether a command has the arguments of a flush. With rename-command, the stream
// has the new name.
func mayBeRenamedFlush(name string, args []string) bool {
	if len(args) != 1 {
		return len(args) == 0
	}
	row := spec.Named(strings.ToLower(name))
	takesKey := row != nil && row.Writes() && row.HasKeys() && row.AcceptsArgCount(2)
	return (strings.EqualFold(args[0], "SYNC") || strings.EqualFold(args[0], "ASYNC")) && !takesKey
}

// expiryOptions has, for each command that takes an expiry, the option of SET with the same unit.
var expiryOptions = map[string]string{
	"EXPIRE": "EX", "PEXPIRE": "PX", "EXPIREAT": "EXAT", "PEXPIREAT": "PXAT", "SETEX": "EX", "PSETEX": "PX",
}

// absolute converts the argument of EX, PX, EXAT or PXAT.
func (t translator) absolute(option, number string) string {
	at := max(0, min(respclient.ToInt(number), maxExpiry))
	if option[0] == 'E' {
		at = min(at, maxExpiry/1000) * 1000
	}
	if strings.HasSuffix(option, "AT") {
		at += t.clockShift
	} else {
		at += t.receivedAt
	}
	return strconv.FormatInt(max(1, min(at, maxExpiry)), 10)
}

// expiryOption returns PXAT and a time, KEEPTTL, or nothing, from the options of SET.
func (t translator) expiryOption(options []string) []string {
	for i := 0; i < len(options); i++ {
		switch option := strings.ToUpper(options[i]); option {
		case "KEEPTTL":
			return []string{option}
		case "EX", "PX", "EXAT", "PXAT":
			if i+1 < len(options) {
				return []string{"PXAT", t.absolute(option, options[i+1])}
			}
		case "IFEQ", "IFNE", "IFDEQ", "IFDNE":
			i++
		}
	}
	return nil
}

// onKey returns an operation that writes the key in its first argument.
func (t translator) onKey(e effect, words ...string) operation {
	return operation{db: t.db, words: words, effect: e, writes: []keyRef{{t.db, words[1]}}}
}

func (t translator) refs(keys ...string) []keyRef {
	refs := make([]keyRef, len(keys))
	for i, key := range keys {
		refs[i] = keyRef{t.db, key}
	}
	return refs
}

func (t translator) setPairs(pairs, options []string) (ops []operation) {
	e, expiry := replaces, t.expiryOption(options)
	if len(expiry) == 1 {
		e = modifies
	}
	for ; len(pairs) >= 2; pairs = pairs[2:] {
		ops = append(ops, t.onKey(e, append([]string{"SET", pairs[0], pairs[1]}, expiry...)...))
	}
	return ops
}

// indexOfFields returns the position of the word FIELDS, which a count and the fields follow, or -1.
func indexOfFields(words []string) int {
	for i := 2; i+2 < len(words); i++ {
		if strings.EqualFold(words[i], "FIELDS") {
			return i
		}
	}
	return -1
}

// setFields translates HSETEX.
func (t translator) setFields(words []string) []operation {
	at := indexOfFields(words)
	if at < 0 {
		return []operation{t.onKey(modifies, words...)}
	}
	key, pairs, expiry := words[1], words[at+2:], t.expiryOption(words[2:at])
	if len(expiry) == 1 {
		return []operation{t.onKey(modifies, slices.Concat([]string{"HSETEX", key, "KEEPTTL"}, words[at:])...)}
	}
	ops := []operation{t.onKey(modifies, append([]string{"HSET", key}, pairs...)...)}
	if len(expiry) == 2 {
		expire := []string{"HPEXPIREAT", key, expiry[1], "FIELDS", words[at+1]}
		for i := 0; i < len(pairs); i += 2 {
			expire = append(expire, pairs[i])
		}
		ops = append(ops, t.onKey(modifies, expire...))
	}
	return ops
}

// trim translates XADD or XTRIM. Redis makes an approximate threshold exact before it propagates it, but
// keeps LIMIT, which is a syntax error without "~". With ACKED or DELREF, the threshold does not determine
// what Redis has removed: that also depends on the bounds of its nodes.
func (t translator) trim(words []string) operation {
	o := t.onKey(modifies, words...)
	for i := 2; i < len(o.words); i++ {
		switch option, hasValue := strings.ToUpper(o.words[i]), i+1 < len(o.words); {
		case option == "NOMKSTREAM" || option == "KEEPREF":
		case option == "ACKED" || option == "DELREF":
			o.uncertain = true
		case hasValue && (option == "MAXLEN" || option == "MINID"):
			if i++; o.words[i] == "=" {
				i++
			}
		case hasValue && option == "LIMIT":
			o.words = slices.Delete(o.words, i, i+2)
			i--
		default: // the ID, which the fields follow
			return o
		}
	}
	return o
}

func (t translator) restore(words []string) operation {
	expiry := words[2]
	if slices.ContainsFunc(words[4:], func(w string) bool { return strings.EqualFold(w, "ABSTTL") }) && expiry != "0" {
		expiry = t.absolute("PXAT", expiry)
	} else if expiry != "0" {
		expiry = t.absolute("PX", expiry)
	}
	return t.onKey(replaces, "RESTORE", words[1], expiry, words[3], "REPLACE", "ABSTTL")
}

// locateKeys returns the operation for a command that has at least two arguments and needs no conversion.
func (t translator) locateKeys(words []string) operation {
	o := t.onKey(modifies, words...)
	switch words[0] {
	case "RENAME", "RENAMENX":
		words[0], o.effect, o.writes = "RENAME", moves, t.refs(words[1:3]...)
	case "MOVE":
		o.effect, o.writes = moves, append(o.writes, keyRef{int(respclient.ToInt(words[2])), words[1]})
	case "COPY":
		to := keyRef{t.db, words[2]}
		for i := 3; i+1 < len(words); i++ {
			if strings.EqualFold(words[i], "DB") {
				to.db = int(respclient.ToInt(words[i+1]))
			}
		}
		o.words = []string{"COPY", words[1], to.key, "DB", strconv.Itoa(to.db), "REPLACE"}
		o.effect, o.reads, o.writes = replaces, o.writes, []keyRef{to}
	case "PFDEBUG": // the table lacks it
		o.writes = t.refs(words[2])
	case "SINTERSTORE": // Redis 7.0 describes its destination as modified
		t.lookUpKeys(&o)
		o.effect = replaces
	default:
		t.lookUpKeys(&o)
	}
	return o
}

// lookUpKeys sets the keys and the effect of an operation from the command table. It leaves an unknown or
// malformed command as it is.
func (t translator) lookUpKeys(o *operation) {
	argv := make([][]byte, len(o.words))
	for i, word := range o.words {
		argv[i] = []byte(word[:min(len(word), spec.MaxName)]) // only names, options and counts matter
	}
	row := spec.Lookup(argv)
	if row == nil || !row.AcceptsArgCount(len(argv)) {
		return
	}
	var reads, writes []keyRef
	for i, flags := range row.KeyFlags(argv) {
		if key := (keyRef{t.db, o.words[i]}); strings.HasPrefix(flags, "RO") {
			reads = append(reads, key)
		} else if writes = append(writes, key); strings.HasPrefix(flags, "OW") {
			o.effect = replaces
		}
	}
	if len(writes) > 0 {
		o.reads, o.writes = reads, writes
	}
	o.uncertain = row.Is(spec.Sorts) && slices.ContainsFunc(o.words[2:], func(w string) bool { return strings.Contains(w, "*") })
}

// stringCommands are the operations that never make a key anything but a string.
var stringCommands = strings.Fields("SET DEL PEXPIREAT PERSIST APPEND INCR INCRBY DECR DECRBY SETRANGE SETBIT BITFIELD BITOP " +
	"PFADD PFCOUNT PFMERGE RENAME MOVE COPY")

// maxCommandOverhead is by how many bytes a command may exceed the store's largest value.
const maxCommandOverhead = 16 << 20

// refusalOf returns the reason why the store can't run an operation, or "".
func (s *storeFacts) refusalOf(o *operation) string {
	restoresString := o.words[0] == "RESTORE" && len(o.words) > 3 && strings.HasPrefix(o.words[3], "\x00")
	if s.stringsOnly && !restoresString && !slices.Contains(stringCommands, o.words[0]) {
		return typeReason + "other than string"
	}
	for _, k := range slices.Concat(o.writes, o.reads) {
		if reason := s.refusalOfName(k); reason != "" {
			return reason
		}
	}
	isTooLarge := func(word string) bool {
		return int64(len(word)) > s.maxValue && !slices.ContainsFunc(o.writes, func(k keyRef) bool { return k.key == word })
	}
	if slices.ContainsFunc(o.words, isTooLarge) || o.size() > s.maxValue+maxCommandOverhead {
		return valueReason
	}
	return ""
}

func (s *storeFacts) refusalOfName(k keyRef) string {
	if k.db >= s.databases {
		return databaseReason
	} else if len(k.key) > s.maxKey {
		return keyReason
	}
	return ""
}
