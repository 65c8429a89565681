package command

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
)

// What tools ask about a key's value. What OBJECT ENCODING and REFCOUNT say follows from the value:
// nobody notes how it came to be.
var (
	Encoding  = register(Command{Name: "object|encoding", Differs: "it follows from the value, not from how it was made.", Needs: Value, Peeks: true, Run: encoding})
	_         = register(Command{Name: "object|refcount", Differs: "it follows from the value, not from how it was made.", Needs: Value, Peeks: true, Run: references})
	IdleTime  = register(Command{Name: "object|idletime", Differs: "it counts from the start of the key's server at most.", Needs: Head, Peeks: true, Run: idleTime})
	Frequency = register(Command{Name: "object|freq", Needs: Head, Peeks: true, Run: frequency})
	_         = register(Command{Name: "memory|usage", Differs: "the bytes of key, value and version in one copy.", Needs: Head, Peeks: true, Parse: usageArgs, Run: usage})
)

// about answers with something about a value, or Nil if there is none.
func (r *Record) about(answer Reply) Reply {
	if !r.Live {
		return Reply{Kind: Nil, Misses: 1}
	}
	answer.Hits = 1
	return answer
}

// longestEmbedded is the longest value that Redis keeps together with its object.
const longestEmbedded = 44

func encoding(r *Record, _ *Args, _ *Env) Reply {
	if _, ok := ParseInt(r.Value); ok {
		return r.about(bulk("int"))
	}
	if r.Length <= longestEmbedded {
		return r.about(bulk("embstr"))
	}
	return r.about(bulk("raw"))
}

// references answers as if small numbers were shared, as Redis does.
func references(r *Record, _ *Args, _ *Env) Reply {
	if n, ok := ParseInt(r.Value); ok && n >= 0 && n < 10_000 {
		return r.about(number(math.MaxInt32))
	}
	return r.about(number(1))
}

// adjusts ends the errors of the next two commands.
const adjusts = " not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

func idleTime(r *Record, _ *Args, e *Env) Reply {
	if e.LFU {
		return r.about(fails("ERR An LFU maxmemory policy is selected, idle time" + adjusts))
	}
	return r.about(number(int64(r.Used.Idle)))
}

func frequency(r *Record, _ *Args, e *Env) Reply {
	if !e.LFU {
		return r.about(fails("ERR An LFU maxmemory policy is not selected, access frequency" + adjusts))
	}
	return r.about(number(int64(r.Used.Often)))
}

// usageArgs puts the length of the key into N: a command does not see its key.
func usageArgs(_ *Command, argv [][]byte, a *Args) string {
	for i := 3; i < len(argv); i += 2 {
		if !EqualFold(argv[i], "samples") || i+1 == len(argv) {
			return ErrSyntax
		}
		if n, ok := ParseInt(argv[i+1]); !ok {
			return ErrNotInteger
		} else if n < 0 {
			return ErrSyntax
		}
	}
	a.N = int64(len(argv[2]))
	return ""
}

func usage(r *Record, a *Args, _ *Env) Reply {
	if !r.Live {
		return Reply{Kind: Nil}
	}
	return number(a.N + int64(r.Length) + kv.HeadSize)
}
