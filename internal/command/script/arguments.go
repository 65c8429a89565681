package script

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// This file converts the arguments of redis.call to those of a command.

const (
	// Arguments of up to maxShortArgument bytes share chunks of chunkBytes.
	maxShortArgument, chunkBytes = 64, 256
	// Commands with up to this number of arguments reuse one list.
	maxReusedArguments = 32
)

// arguments is the memory for the arguments of commands.
type arguments struct {
	list   [][]byte // of the latest command, unless that has its own
	free   []byte   // the unused capacity of the current chunk
	latest []byte   // free, and the part of that chunk which the latest command uses
}

// allocateText returns an empty slice with a capacity of n bytes.
func (r *execution) allocateText(n int) []byte {
	a := &r.args
	r.ChargeBytes(n)
	if n > maxShortArgument {
		r.call.Heap.MakeRoom(n)
		return make([]byte, 0, n)
	}
	if a.free == nil || n > cap(a.free) {
		a.free = make([]byte, 0, chunkBytes)
		a.latest = a.free
	}
	text := a.free[:0:n]
	a.free = a.free[n:n]
	return text
}

// reclaimText lets the next command overwrite the short arguments of the latest.
func (a *arguments) reclaimText() { a.free = a.latest }

// allocateArgv returns a list for n arguments. Unless monitors need it, it is valid until the next command.
func (r *execution) allocateArgv(n int) [][]byte {
	a := &r.args
	a.latest = a.free
	if n > maxReusedArguments || r.call.Monitored {
		return make([][]byte, n)
	}
	a.list = slices.Grow(a.list[:0], n)[:n]
	return a.list
}

// commandArgs converts the Lua arguments to command arguments. text is an error reply, or "".
func commandArgs(c lua.Call) (argv [][]byte, bytes int, text string) {
	if c.Count == 0 {
		return nil, 0, "ERR Please specify at least one argument for this redis lib call"
	}
	c.ChargeBytes(argumentBytes * c.Count)
	r := c.Host.(*execution)
	argv = r.allocateArgv(c.Count)
	for i := range argv {
		c.Work(1)
		switch v := c.Arg(i + 1); v.Type() {
		case lua.TypeString:
			s, _ := v.Str()
			argv[i] = c.AppendText(r.allocateText(len(s)), s)
		case lua.TypeNumber:
			var buffer [32]byte
			digits := appendArgument(buffer[:0], v.Num())
			argv[i] = append(r.allocateText(len(digits)), digits...)
		default:
			return nil, 0, "ERR Lua redis lib command arguments must be strings or integers"
		}
		bytes += len(argv[i])
	}
	return argv, bytes, ""
}
