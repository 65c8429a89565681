package command

import (
	"bytes"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
)

// This file implements conditional (compare-and-set) commands and options. They are newer than Redis 7:
// DELIFEQ is from Valkey, the others are from Redis 8.4.

// DelEX deletes a key, optionally only if its value or digest does or does not match.
var DelEX = register(Command{Name: "delex", Differs: "as in Redis 8.4.", Needs: Head, Parse: delexArgs, Run: delIf})

// DelIfEQ is DELEX with IFEQ.
var DelIfEQ = register(Command{Name: "delifeq", Differs: "as in Valkey 9.", Needs: Value, Parse: valueWithFlags(IfEQ), Run: delIf})

// DigestOf returns the hash that IFDEQ and IFDNE compare.
var DigestOf = register(Command{Name: "digest", Differs: "as in Redis 8.4.", Needs: Value, Run: readsString(digestOf)})

// digestLength is the number of hexadecimal digits in a digest.
const digestLength = 16

const errDigest = "ERR must be exactly 16 hexadecimal characters"

func (r *Record) digest(e *Env) []byte {
	if r.Type != kv.TypePagedString {
		return fmt.Appendf(nil, "%016x", xxh3.Hash(r.Value))
	}
	s, hash := r.openString(e), xxh3.New()
	for _, chunk := range s.chunks(0, s.Len()) {
		_, _ = hash.Write(chunk)
	}
	return fmt.Appendf(nil, "%016x", hash.Sum64())
}

// parseCondition returns the flags of a comparison option, or 0 if word is not one.
func parseCondition(word []byte) Flag {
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

// packMatch appends the comparison value to Value and stores its offset in M.
func (a *Args) packMatch(match []byte) {
	a.M = int64(len(a.Value))
	a.Value = append(append(make([]byte, 0, len(a.Value)+len(match)), a.Value...), match...)
}

// splitMatch returns the value to write and the comparison value. It is the inverse of packMatch.
func (a *Args) splitMatch() (value, match []byte) {
	if a.Flags&(IfEQ|IfNE) == 0 {
		return a.Value, nil
	}
	return a.Value[:a.M:a.M], a.Value[a.M:]
}

// meetsCondition reports whether the record satisfies the conditions in f. text is the error reply for a
// malformed digest, or for a comparison with a collection.
func (r *Record) meetsCondition(f Flag, match []byte, e *Env) (ok bool, text string) {
	switch {
	case f&(NX|XX|IfEQ|IfNE) == 0:
		return true, ""
	case f&(NX|XX) != 0:
		return r.Live == (f&XX != 0), ""
	case !r.Live:
		return f&IfNE != 0, ""
	case !r.isString():
		return false, ErrWrongType
	case f&Digest != 0 && len(match) != digestLength:
		return false, errDigest
	}
	var equal bool
	if f&Digest != 0 {
		equal = bytes.Equal(r.digest(e), bytes.ToLower(match))
	} else {
		equal = r.StringLength(e) == len(match) && bytes.Equal(r.readWhole(e), match)
	}
	return equal == (f&IfEQ != 0), ""
}

// delexArgs defers the error for an unknown condition, because Redis ignores it if the key is missing.
func delexArgs(c *Command, argv [][]byte, a *Args) string {
	switch len(argv) {
	case 2:
		return ""
	case 4:
	default:
		return "ERR wrong number of arguments for '" + c.Name + "' command"
	}
	if a.Flags, a.Value = parseCondition(argv[2]), argv[3]; a.Flags == 0 {
		a.DeferredError = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
	}
	return ""
}

func delIf(r *Record, a *Args, e *Env) Reply {
	if r.Live && a.DeferredError != "" {
		return ErrorReply(a.DeferredError)
	}
	switch ok, text := r.meetsCondition(a.Flags, a.Value, e); {
	case text != "":
		return ErrorReply(text)
	case !ok:
		return IntReply(0)
	}
	return del(r, a, e)
}

func digestOf(r *Record, _ *Args, e *Env) Reply {
	if !r.Live {
		return r.ReplyValue()
	}
	return Reply{Kind: Bulk, Hits: 1, Bytes: r.digest(e)}
}
