package command

import (
	"bytes"
	"fmt"

	"github.com/zeebo/xxh3"
)

// Commands that ask what the value is before they write. They are newer than Redis 7: DELIFEQ is
// Valkey's, the others are those of Redis 8.4.

// DelEX deletes a key if its value, or the digest of that, is the given one or another.
var DelEX = register(Command{Name: "delex", Differs: "as in Redis 8.4.", Needs: Head, Parse: delexArgs, Run: delIf})

// DelIfEQ is DELEX with IFEQ.
var DelIfEQ = register(Command{Name: "delifeq", Differs: "as in Valkey 9.", Needs: Value, Parse: with(IfEQ), Run: delIf})

// DigestOf tells the hash by which IFDEQ and IFDNE compare.
var DigestOf = register(Command{Name: "digest", Differs: "as in Redis 8.4.", Needs: Value, Run: digestOf})

// digestLength is that of a digest's text.
const digestLength = 16

const errDigest = "ERR must be exactly 16 hexadecimal characters"

func digest(value []byte) []byte { return fmt.Appendf(nil, "%016x", xxh3.Hash(value)) }

// condition gives the flags of an option that compares; 0 = it is none.
func condition(word []byte) Flag {
	switch {
	case EqualFold(word, "ifeq"):
		return IfEQ
	case EqualFold(word, "ifne"):
		return IfNE
	case EqualFold(word, "ifdeq"):
		return IfEQ | Digest
	case EqualFold(word, "ifdne"):
		return IfNE | Digest
	}
	return 0
}

// join puts the value to write and the one to compare with into Value. M tells where the second
// begins.
func (a *Args) join(match []byte) {
	a.M = int64(len(a.Value))
	a.Value = append(append(make([]byte, 0, len(a.Value)+len(match)), a.Value...), match...)
}

// split gives what is to be written, and what the old value is compared with.
func (a *Args) split() (value, match []byte) {
	if a.Flags&(IfEQ|IfNE) == 0 {
		return a.Value, nil
	}
	return a.Value[:a.M:a.M], a.Value[a.M:]
}

// meets reports whether the record is as the flags want it. text is what is wrong with the digest.
func (r *Record) meets(f Flag, match []byte) (ok bool, text string) {
	value := r.Value
	switch {
	case f&(NX|XX|IfEQ|IfNE) == 0:
		return true, ""
	case f&(NX|XX) != 0:
		return r.Live == (f&XX != 0), ""
	case !r.Live:
		return f&IfNE != 0, ""
	case f&Digest != 0 && len(match) != digestLength:
		return false, errDigest
	case f&Digest != 0:
		value, match = digest(value), bytes.ToLower(match)
	}
	return bytes.Equal(value, match) == (f&IfEQ != 0), ""
}

// delexArgs leaves an unknown condition to the command: it is no fault if there is no key.
func delexArgs(c *Command, argv [][]byte, a *Args) string {
	switch len(argv) {
	case 2:
		return ""
	case 4:
	default:
		return "ERR wrong number of arguments for '" + c.Name + "' command"
	}
	if a.Flags, a.Value = condition(argv[2]), argv[3]; a.Flags == 0 {
		a.Refusal = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
	}
	return ""
}

func delIf(r *Record, a *Args, e *Env) Reply {
	if r.Live && a.Refusal != "" {
		return fails(a.Refusal)
	}
	switch ok, text := r.meets(a.Flags, a.Value); {
	case text != "":
		return fails(text)
	case !ok:
		return number(0)
	}
	return del(r, a, e)
}

func digestOf(r *Record, _ *Args, _ *Env) Reply {
	answer := r.lend()
	if r.Live {
		answer.Bytes = digest(r.Value)
	}
	return answer
}
