package command

import (
	"slices"
	"strings"
)

// Command is one row of the table: what a Redis command does to keys.
type Command struct {
	Name    string // lower case
	Differs string // how it differs from Redis, for docs/commands.md
	About          // found by the name
	// Values is the least number of arguments, the name included, with which the answer can carry a
	// value. 0: it never does. SET has 4, for it answers with the old value only if the option GET
	// is there. The number is for planning the memory of answers before they are made.
	Values int
	// Event is the keyspace notification for a key that it writes. Empty: it changes no more than the
	// expiry, or deletes. Gone is that for a key that it takes away; empty: "del".
	Event, Gone string

	// Parse reads the arguments that are not keys. It returns the error for the client, or "". A
	// command without Parse has no such arguments, or one value after each key.
	Parse func(c *Command, argv [][]byte, a *Args) string
	// Needs is what Run must know about the record.
	Needs Needs
	// Peeks says that it is no use of the key: OBJECT IDLETIME answers as if it had not run.
	Peeks bool
	// Run executes the command on one key. If the command has several keys, Run is called for each
	// of them in turn, and Fold makes one answer of theirs.
	Run  func(r *Record, a *Args, e *Env) Reply
	Fold Fold
	// All takes the place of Run in commands that must see all their keys at once.
	All func(rs []*Record, as []Args, e *Env) Reply

	// End is where the value that it writes ends, in bytes, whatever was there. nil: a command
	// makes no more than its argument and the old value.
	End func(a *Args) int64

	writes, grows bool
}

// Writes reports whether the command may change records.
func (c *Command) Writes() bool { return c.writes }

// Grows reports whether the command may take memory. Such commands are refused when the store holds
// too much.
func (c *Command) Grows() bool { return c.grows }

// Do runs the command on the records of its keys, with the arguments for each. tell is called with
// what it has done to each key; nil: nobody wants to know.
func (c *Command) Do(rs []*Record, as []Args, e *Env, tell func(key int, ch Change)) Reply {
	if c.All != nil && tell == nil {
		return c.All(rs, as, e)
	}
	if c.All != nil {
		was := make([]Before, len(rs))
		for i, r := range rs {
			was[i] = r.Before()
		}
		answer := c.All(rs, as, e)
		for i := range rs {
			tell(i, c.Change(&as[i], was[i], rs[i], false))
		}
		return answer
	}
	var answer Folded
	for i, r := range rs {
		was := r.Before()
		one := c.Run(r, &as[i], e)
		answer.Add(c.Fold, &one)
		if tell != nil {
			tell(i, c.Change(&as[i], was, r, one.Misses > 0))
		}
	}
	return answer.Reply
}

// Makes is the length of the value that the command makes out of next to nothing, so that there can
// be room for it before. Longer values than most are refused, and take none.
func (c *Command) Makes(a *Args, most int64) int64 {
	if c.End == nil {
		return 0
	}
	if end := c.End(a); end <= most {
		return end
	}
	return 0
}

// Needs is how much of a record must be read before a command can run.
type Needs uint8

// The levels of Needs. Each includes those before it.
const (
	Nothing Needs = iota
	Head          // whether the record exists, its length and its expiry
	Value
)

// Fold is how the answers for several keys become one answer.
type Fold uint8

// The ways to fold.
const (
	One  Fold = iota // there is only one key
	Sum              // the sum of the numbers
	List             // an array with one answer for each key
	Each             // OK if every answer is OK
)

// Table has every command that works on keys, sorted by name. The simulator draws from it by index, so the
// order must not depend on the names of source files.
var Table []*Command

func register(c Command) *Command {
	c.About = Describe(c.Name)
	c.writes, c.grows = hasWord(c.Flags, "write"), hasWord(c.Flags, "denyoom")
	at, _ := slices.BinarySearchFunc(Table, c.Name, func(c *Command, name string) int { return strings.Compare(c.Name, name) })
	Table = slices.Insert(Table, at, &c)
	return &c
}

func hasWord(words, word string) bool {
	for w := range strings.FieldsSeq(words) {
		if w == word {
			return true
		}
	}
	return false
}

// NeedsOf is what the command must know about the record when it has these arguments.
func (c *Command) NeedsOf(a *Args) Needs {
	switch {
	case c.Needs == Value:
	case a.Flags&(GetOld|IfEQ|IfNE) != 0:
		return Value
	case c.Needs == Nothing && a.Flags&(NX|XX|KeepTTL|Looked) != 0:
		return Head
	}
	return c.Needs
}

// Changes reports whether the command computes a new value from the old one.
func (c *Command) Changes() bool { return c.Needs == Value && c.writes }

// Args are the arguments of a command without its key.
type Args struct {
	Flags Flag
	N, M  int64  // numbers, in the order of the arguments
	Value []byte // the value to write or to append
	// OtherDB is the database of the second key, plus 1. 0: that of the first key.
	OtherDB int
	// Refusal is an error for the client that is only given if the key exists.
	Refusal string
}

// Flag is an option of a command.
type Flag uint16

// The options.
const (
	NX      Flag = 1 << iota // only if the key is absent (EXPIRE: only if it has no expiry)
	XX                       // only if the key exists (EXPIRE: only if it has an expiry)
	GT                       // only if the new expiry is later
	LT                       // only if the new expiry is earlier
	GetOld                   // answer with the old value
	KeepTTL                  // keep the old expiry
	PX                       // N is milliseconds from now
	PXAT                     // N is a time of the wall clock, in Unix milliseconds
	Forever                  // remove the expiry
	IfEQ                     // only if the value is the one to compare with: see Split
	IfNE                     // only if it is another, or the key is absent
	Digest                   // compare with the digest of the value
	Bits                     // N and M count bits, not bytes
	Ended                    // M was given
	Notify                   // somebody is told what the command changes: see Change
	Looked                   // likewise, and must know whether the key was new
)

// Kind is the type of a Reply.
type Kind uint8

// The kinds of replies, and the fields that each uses.
const (
	OK    Kind = iota
	Nil        // there is no value
	Bulk       // a value: Bytes
	Int        // a number: N
	Word       // a status: Text
	Error      // Text, worded as in Redis
	Array      // N replies, encoded in Bytes: see Next
	Map        // likewise, N pairs

	// Only scripts answer with these.

	Members   // of a set: N replies, as in an Array
	Bool      // N is 1 or 0
	Double    // Text, or Bytes if it was encoded
	BigNumber // likewise
	Verbatim  // likewise: three letters for the format, a colon, the text
)

// Reply is the answer of a command, before it is written as RESP2 or RESP3. Bytes may be the memory
// of the record's value. Nobody changes that memory any more.
type Reply struct {
	Kind  Kind
	N     int64
	Text  string
	Bytes []byte
	// Hits and Misses count the keys that were looked up and found or not found, as INFO shows
	// them.
	Hits, Misses uint32
}

// Errors for clients, worded as in Redis. A text that is needed in one place only may stand there
// instead.
const (
	ErrNotInteger = "ERR value is not an integer or out of range"
	ErrNotFloat   = "ERR value is not a valid float"
	ErrOverflow   = "ERR increment or decrement would overflow"
	ErrNaN        = "ERR increment would produce NaN or Infinity"
	ErrTooLong    = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
	ErrOffset     = "ERR offset is out of range"
	ErrSyntax     = "ERR syntax error"
	ErrDB         = "ERR DB index is out of range"
	ErrSameObject = "ERR source and destination objects are the same"
	ErrBitOffset  = "ERR bit offset is not an integer or out of range"
)

// StringsOnly is told of every unknown command: most of those that people miss are about other types.
const StringsOnly = " (this store has strings only)"

func fails(text string) Reply { return Reply{Kind: Error, Text: text} }
