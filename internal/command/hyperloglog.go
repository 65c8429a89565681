package command

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/command/hyperloglog"
	"github.com/distributedstorage/ds/internal/kv"
)

// The HyperLogLog commands. A sketch is a string.
var (
	_ = register(Command{Name: "pfadd", Event: "pfadd", Needs: Value, Parse: pfaddArgs, Run: pfadd})
	_ = register(Command{Name: "pfmerge", Event: "pfadd", Needs: Value, RunAll: pfmerge})
	// PFCOUNT counts as a write, as in Redis, because it stores its result in the sketch.
	_ = register(Command{Name: "pfcount", Needs: Value, RunAll: pfcount})
)

const (
	errNoSketch      = "WRONGTYPE Key is not a valid HyperLogLog string value."
	errCorruptSketch = "INVALIDOBJ Corrupted HLL object detected"

	// sketchWork is the cost of decoding a sketch, for tree.Reader.Charge.
	sketchWork = 512
	// updateSize is the length of an element in the Args.Value of PFADD: a register and a value.
	updateSize = 3
)

// checkSketch returns the error reply for a key that exists and holds no sketch, or "".
func (r *Record) checkSketch() string {
	switch {
	case r.Type != kv.TypeString:
		return ErrWrongType
	case r.Live && !hyperloglog.Sketch(r.Value).HasValidHeader():
		return errNoSketch
	}
	return ""
}

// mergeSketchInto adds the record's sketch, if it exists, to a union. It returns an error reply, or "".
func (r *Record) mergeSketchInto(union *hyperloglog.Registers, e *Env) string {
	if text := r.checkSketch(); text != "" || !r.Live {
		return text
	}
	if e.Trees.Charge(sketchWork); !hyperloglog.Sketch(r.Value).MergeInto(union) {
		return errCorruptSketch
	}
	return ""
}

// copySketch returns a copy of the record's sketch, or an empty one.
func (r *Record) copySketch() hyperloglog.Sketch {
	if !r.Live {
		return hyperloglog.New()
	}
	return append(hyperloglog.Sketch(nil), r.Value...)
}

// saveSketch writes a sketch whose registers have changed, and returns reply.
func (r *Record) saveSketch(s hyperloglog.Sketch, reply Reply, e *Env) Reply {
	if int64(len(s)) > e.MaxValue {
		return errorReply(ErrTooLong)
	}
	s.InvalidateCount()
	r.commitValue(s)
	return reply
}

// pfaddArgs hashes the elements, so that the core never sees them.
func pfaddArgs(_ *Command, argv [][]byte, a *Args) string {
	a.Value = make([]byte, 0, updateSize*len(argv[2:]))
	for _, element := range argv[2:] {
		index, value := hyperloglog.Locate(element)
		a.Value = append(binary.LittleEndian.AppendUint16(a.Value, uint16(index)), value)
	}
	return ""
}

func pfadd(r *Record, a *Args, e *Env) Reply {
	if text := r.checkSketch(); text != "" {
		return errorReply(text)
	}
	// A dense sketch is read in place. A sparse one is decoded once, which also validates it.
	var decoded hyperloglog.Registers
	s, changed := hyperloglog.Sketch(r.Value), !r.Live
	if !r.Live {
		s = hyperloglog.New()
	} else if !s.Dense() && !s.MergeInto(&decoded) {
		return errorReply(errCorruptSketch)
	}
	for b := a.Value; len(b) > 0; b = b[updateSize:] {
		index, value := int(binary.LittleEndian.Uint16(b)), b[2]
		if value <= decoded[index] || s.Dense() && value <= s.DenseRegister(index) {
			continue
		}
		if !changed {
			s, changed = r.copySketch(), true
		}
		s, decoded[index] = s.Raise(index, value), value
	}
	if !changed {
		return intReply(0)
	}
	return r.saveSketch(s, intReply(1), e)
}

// withUnion returns the reply of use for the union of the records' sketches, and counts the lookups.
func withUnion(rs []*Record, e *Env, use func(*hyperloglog.Registers) Reply) Reply {
	var union hyperloglog.Registers
	var lookups Reply
	for _, r := range rs {
		lookups = r.lookedUp(lookups)
		if text := r.mergeSketchInto(&union, e); text != "" {
			return errorReply(text).withLookups(lookups)
		}
	}
	return use(&union).withLookups(lookups)
}

func pfcount(rs []*Record, _ []Args, e *Env) Reply {
	r := rs[0]
	caches := len(rs) == 1 && r.Live && r.checkSketch() == ""
	if caches {
		if n, ok := hyperloglog.Sketch(r.Value).CachedCount(); ok {
			return r.replyInt(n)
		}
	}
	return withUnion(rs, e, func(union *hyperloglog.Registers) Reply {
		n := union.Estimate()
		if caches {
			s := r.copySketch()
			s.CacheCount(n)
			r.commitValue(s)
		}
		return intReply(n)
	})
}

func pfmerge(rs []*Record, _ []Args, e *Env) Reply {
	return withUnion(rs, e, func(union *hyperloglog.Registers) Reply {
		var old hyperloglog.Registers
		s := rs[0].copySketch()
		s.MergeInto(&old)
		for _, r := range rs {
			if r.Live && hyperloglog.Sketch(r.Value).Dense() {
				s = s.ToDense()
			}
		}
		for index, value := range union {
			if value > old[index] {
				e.Trees.Charge(1 + len(s)%hyperloglog.DenseSize/32) // a sparse sketch is searched
				s = s.Raise(index, value)
			}
		}
		return rs[0].saveSketch(s, Reply{Kind: OK}, e)
	})
}
