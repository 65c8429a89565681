package lua

import "strings"

// bytecodeSignature is the header of a precompiled Lua chunk. As in Redis, bytecode cannot be loaded, so
// string.dump returns only this header.
const bytecodeSignature = "\x1bLuaQ"

// Memory charged for compilation: per chunk, and per byte of source.
const (
	chunkBytes  = 8 << 10
	sourceBytes = 200
)

var loadLibrary = map[string]func(c Call) []Value{
	"loadstring": func(c Call) []Value {
		source := c.Str(1)
		return c.load(source, source)
	},
	"load": func(c Call) []Value {
		if TypeName(c.Arg(1)) != "function" {
			c.argTypeError(1, "function")
		}
		var source strings.Builder
		for {
			piece, err := c.try(c.Arg(1), nil)
			if err != nil {
				return []Value{nil, err.Value}
			}
			s, ok := ToString(at(piece, 0))
			if !ok && at(piece, 0) != nil {
				return []Value{nil, "reader function must return a string"}
			}
			if s == "" {
				return c.load(source.String(), "=(load)")
			}
			c.ChargeBytes(len(s))
			source.WriteString(s)
		}
	},
}

// load compiles a chunk for load and loadstring. The optional second argument overrides its name. It
// returns a function, or nil and the error message.
func (c Call) load(source, name string) []Value {
	if c.Has(2) {
		name = c.Str(2)
	}
	c.ChargeBytes(chunkBytes + sourceBytes*len(source))
	p, err := Compile(source, name, c.globals)
	if err != nil {
		return []Value{nil, c.String(err.Error())}
	}
	return c.One(&function{code: p.main})
}
