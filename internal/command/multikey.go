package command

// This file implements the multi-key commands that need all their records at once.

// MSetNX sets all keys, or none if one of them exists.
var MSetNX = register(Command{Name: "msetnx", Event: "set", Needs: Head, RunAll: msetNX})

// MSetEX sets all keys with one expiry, or none if a condition fails for one of them.
var MSetEX = register(Command{Name: "msetex", Event: "set", Needs: Head, Parse: msetexArgs, RunAll: msetEX})

// Rename moves a record to another key.
var Rename = register(Command{Name: "rename", Event: "rename_to", RemoveEvent: "rename_from", Needs: Value, RunAll: rename})

// RenameNX is RENAME, but only if the new key does not exist.
var RenameNX = register(Command{Name: "renamenx", Event: "rename_to", RemoveEvent: "rename_from", Needs: Value, Parse: flagsOnly(NX), RunAll: rename})

// Copy copies a record to another key, perhaps in another database.
var Copy = register(Command{Name: "copy", Event: "copy_to", Needs: Value, Parse: copyArgs, RunAll: copyRecord})

// Move moves a record to the same key of another database.
var Move = register(Command{Name: "move", Event: "move_to", RemoveEvent: "move_from", Needs: Value, Parse: moveArgs, RunAll: move})

func flagsOnly(f Flag) func(*Command, [][]byte, *Args) string {
	return func(_ *Command, _ [][]byte, a *Args) string {
		a.Flags = f
		return ""
	}
}

func msetNX(rs []*Record, as []Args, e *Env) Reply {
	for _, r := range rs {
		if r.Live {
			return IntReply(0)
		}
	}
	for i, r := range rs {
		r.putString(as[i].Value, 0, e)
	}
	return IntReply(1)
}

func msetexArgs(c *Command, argv [][]byte, a *Args) (text string) {
	var o options
	if _, end := c.CountedKeys(argv); !o.parse(argv[end:], true) || o.flags&(GetOld|IfEQ|IfNE) != 0 {
		return ErrSyntax
	}
	a.Flags = o.flags
	a.N, text = o.expiryMillis(c)
	return text
}

func msetEX(rs []*Record, as []Args, e *Env) Reply {
	for _, r := range rs {
		if r.Live && as[0].Flags&NX != 0 || !r.Live && as[0].Flags&XX != 0 {
			return IntReply(0)
		}
	}
	for i, r := range rs {
		a := as[i]
		a.Flags &^= NX | XX // a key may be named twice
		set(r, &a, e)
	}
	return IntReply(1)
}

// copyTo writes the record's value and expiry to another record.
func (r *Record) copyTo(to *Record, e *Env) {
	if r.Tree() != 0 {
		e.Trees.RequireLongRun() // which moves the tree's anchor
	}
	if to.put(r.ReplyValue().Bytes, r.Expiry, e); to.Live {
		to.Type, to.fieldTimes, to.ReadAt = r.Type, r.fieldTimes, r.fieldClock(e)
	}
}

func rename(rs []*Record, as []Args, e *Env) Reply {
	from, to := rs[0], rs[1]
	onlyNew := as[0].Flags&NX != 0
	switch {
	case !from.Live:
		return ErrorReply("ERR no such key")
	case onlyNew && to.Live: // also if both are the same key
		return IntReply(0)
	case from != to:
		from.copyTo(to, e)
		from.Delete()
	}
	if onlyNew {
		return IntReply(1)
	}
	return Reply{Kind: OK}
}

// copyArgs parses the DB and REPLACE options.
func copyArgs(_ *Command, argv [][]byte, a *Args) string {
	for i := 3; i < len(argv); i++ {
		switch {
		case EqualFold(argv[i], "replace"):
			a.Flags |= XX
		case EqualFold(argv[i], "db") && i+1 < len(argv):
			i++
			if text := a.parseOtherDB(argv[i]); text != "" {
				return text
			}
		default:
			return ErrSyntax
		}
	}
	return ""
}

func moveArgs(_ *Command, argv [][]byte, a *Args) string { return a.parseOtherDB(argv[2]) }

func (a *Args) parseOtherDB(text []byte) string {
	n, ok := ParseInt(text)
	switch {
	case !ok:
		return ErrNotInteger
	case n < 0 || n >= 1<<16:
		return ErrDB
	}
	a.OtherDB = uint32(n) + 1
	return ""
}

func copyRecord(rs []*Record, as []Args, e *Env) Reply {
	from, to := rs[0], rs[1]
	switch {
	case from == to:
		return ErrorReply(ErrSameObject)
	case !from.Live, to.Live && as[0].Flags&XX == 0:
		return from.replyInt(0)
	case from.Tree() != 0:
		from.copyCollectionTo(to, e)
	default:
		from.copyTo(to, e)
	}
	return from.replyInt(1)
}

func move(rs []*Record, _ []Args, e *Env) Reply {
	from, to := rs[0], rs[1]
	switch {
	case from == to:
		return ErrorReply(ErrSameObject)
	case !from.Live || to.Live:
		return IntReply(0)
	}
	from.copyTo(to, e)
	from.Delete()
	return IntReply(1)
}
