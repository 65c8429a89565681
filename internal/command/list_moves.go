package command

import "github.com/distributedstorage/ds/internal/kv"

// This file implements the commands on several lists, and their blocking variants: see blocking.go.

var (
	_ = registerPop(Command{Name: "lmpop", MinArgsForValue: 2, Parse: multiPopArgs("left", "right")}, popElements)
	_ = registerPop(Command{Name: "blmpop", WaitsFor: kv.TypeList, Parse: multiPopArgs("left", "right")}, popElements)
	_ = registerPop(Command{Name: "blpop", WaitsFor: kv.TypeList, Parse: timeoutLast(0)}, popElement)
	_ = registerPop(Command{Name: "brpop", WaitsFor: kv.TypeList, Parse: timeoutLast(fromLast)}, popElement)

	_ = registerMove(Command{Name: "lmove", MinArgsForValue: 5, Parse: lmoveArgs})
	_ = registerMove(Command{Name: "rpoplpush", MinArgsForValue: 3, Parse: flagsOnly(fromLast)})
	_ = registerMove(Command{Name: "blmove", WaitsFor: kv.TypeList, Parse: lmoveArgs})
	_ = registerMove(Command{Name: "brpoplpush", WaitsFor: kv.TypeList, Parse: timeoutLast(fromLast)})
)

// popElement implements BLPOP and BRPOP for a key that exists.
func popElement(r *Record, a *Args, e *Env) Reply {
	c, end := r.open(kv.TypeList, e), listEnd(a.Flags&fromLast != 0)
	if c == nil {
		return wrongType
	}
	reply := AggregateReply(Array, Reply{Kind: Bulk, Bytes: a.Value}, Reply{Kind: Bulk, Bytes: end.pop(c)})
	r.save(c, end.popEvent())
	return reply
}

// popElements implements LMPOP and BLMPOP for a key that exists.
func popElements(r *Record, a *Args, e *Env) Reply {
	c := r.open(kv.TypeList, e)
	if c == nil {
		return wrongType
	}
	return withKey(a, listEnd(a.Flags&fromLast != 0).popMany(r, c, a.M, e))
}

func registerMove(c Command) *Command {
	c.Needs, c.RunAll, c.lastKeyFirst = Value, moveElement, true
	return register(c)
}

func lmoveArgs(c *Command, argv [][]byte, a *Args) string {
	for i, flag := range [...]Flag{fromLast, toLast} {
		if word := argv[3+i]; EqualFold(word, "right") {
			a.Flags |= flag
		} else if !EqualFold(word, "left") {
			return ErrSyntax
		}
	}
	if c.Blocks() {
		return a.parseTimeout(argv[5])
	}
	return ""
}

func moveElement(rs []*Record, as []Args, e *Env) Reply {
	source, destination := rs[0], rs[1]
	from, to := listEnd(as[0].Flags&fromLast != 0), listEnd(as[0].Flags&toLast != 0)
	e.Trees.CloseAll()
	source.beginEvents(&as[0])
	destination.beginEvents(&as[0])
	switch {
	case !source.Live:
		return Reply{Kind: Nil}
	case source.Type != kv.TypeList, destination.Live && destination.Type != kv.TypeList:
		return wrongType
	}
	c := source.open(kv.TypeList, e)
	element := from.pop(c)
	if destination == source {
		to.push(c, element)
		source.AddEvent(to.pushEvent())
	} else {
		other := destination.open(kv.TypeList, e)
		to.push(other, element)
		destination.save(other, to.pushEvent())
	}
	source.save(c, from.popEvent())
	return Reply{Kind: Bulk, Bytes: element}
}
