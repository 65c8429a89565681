package command

import (
	"encoding/binary"
	"slices"

	"github.com/distributedstorage/ds/internal/command/hyperloglog"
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

// readSketch returns the record's sketch, which the caller must not modify, or nil if the key does not exist.
// text is the error reply for a key that holds no sketch.
func (r *Record) readSketch(e *Env) (s hyperloglog.Sketch, text string) {
	switch {
	case !r.Live:
		return nil, ""
	case !r.isString():
		return nil, ErrWrongType
	}
	s = r.readWhole(e)
	if !s.HasValidHeader() {
		return nil, errNoSketch
	}
	return s, ""
}

// mergeSketchInto adds the record's sketch, if it exists, to a union. It returns an error reply, or "".
func (r *Record) mergeSketchInto(union *hyperloglog.Registers, e *Env) string {
	s, text := r.readSketch(e)
	if s == nil {
		return text
	}
	e.Trees.Charge(sketchWork)
	if !s.MergeInto(union) {
		return errCorruptSketch
	}
	return ""
}

// copySketch returns a copy of a result of readSketch, or an empty sketch for nil.
func copySketch(s hyperloglog.Sketch) hyperloglog.Sketch {
	if s == nil {
		return hyperloglog.New()
	}
	return slices.Clone(s)
}

// saveSketch writes a sketch whose registers have changed, and returns reply.
func (r *Record) saveSketch(s hyperloglog.Sketch, reply Reply, e *Env) Reply {
	if int64(len(s)) > e.MaxValue {
		return ErrorReply(ErrTooLong)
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
	s, text := r.readSketch(e)
	if text != "" {
		return ErrorReply(text)
	}
	// A dense sketch is read in place. A sparse one is decoded once, which also validates it.
	var decoded hyperloglog.Registers
	changed := !r.Live
	if !r.Live {
		s = hyperloglog.New()
	} else if !s.Dense() && !s.MergeInto(&decoded) {
		return ErrorReply(errCorruptSketch)
	}
	for b := a.Value; len(b) > 0; b = b[updateSize:] {
		index, value := int(binary.LittleEndian.Uint16(b)), b[2]
		if value <= decoded[index] || s.Dense() && value <= s.DenseRegister(index) {
			continue
		}
		if !changed {
			s, changed = copySketch(s), true
		}
		s, decoded[index] = s.Raise(index, value), value
	}
	if !changed {
		return IntReply(0)
	}
	return r.saveSketch(s, IntReply(1), e)
}

// withUnion returns the reply of use for the union of the records' sketches, and counts the lookups.
func withUnion(rs []*Record, e *Env, use func(*hyperloglog.Registers) Reply) Reply {
	var union hyperloglog.Registers
	var lookups Reply
	for _, r := range rs {
		lookups = r.LookedUp(lookups)
		if text := r.mergeSketchInto(&union, e); text != "" {
			return ErrorReply(text).withLookups(lookups)
		}
	}
	return use(&union).withLookups(lookups)
}

func pfcount(rs []*Record, _ []Args, e *Env) Reply {
	r := rs[0]
	first, _ := r.readSketch(e)
	caches := len(rs) == 1 && first != nil
	if caches {
		if n, ok := first.CachedCount(); ok {
			return r.replyInt(n)
		}
	}
	return withUnion(rs, e, func(union *hyperloglog.Registers) Reply {
		n := union.Estimate()
		if caches && !e.ReadOnly {
			s := copySketch(first)
			s.CacheCount(n)
			r.commitValue(s)
		}
		return IntReply(n)
	})
}

func pfmerge(rs []*Record, _ []Args, e *Env) Reply {
	return withUnion(rs, e, func(union *hyperloglog.Registers) Reply {
		var old hyperloglog.Registers
		first, _ := rs[0].readSketch(e)
		s := copySketch(first)
		s.MergeInto(&old)
		for _, r := range rs {
			source, _ := r.readSketch(e)
			if source != nil && source.Dense() {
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
