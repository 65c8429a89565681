package command

// The commands in this file must see several records at once.

// MSetNX sets all keys, or none if one of them exists.
var MSetNX = register(Command{Name: "msetnx", Event: "set", Needs: Head, All: msetNX})

// Rename moves a record to another key.
var Rename = register(Command{Name: "rename", Event: "rename_to", Gone: "rename_from", Needs: Value, All: rename})

// RenameNX is RENAME, but only if the new key does not exist.
var RenameNX = register(Command{Name: "renamenx", Event: "rename_to", Gone: "rename_from", Needs: Value, Parse: with0(NX), All: rename})

// Copy copies a record to another key, perhaps in another database.
var Copy = register(Command{Name: "copy", Event: "copy_to", Needs: Value, Parse: copyArgs, All: copyRecord})

// Move moves a record to the same key of another database.
var Move = register(Command{Name: "move", Event: "move_to", Gone: "move_from", Needs: Value, Parse: moveArgs, All: move})

func with0(f Flag) func(*Command, [][]byte, *Args) string {
	return func(_ *Command, _ [][]byte, a *Args) string {
		a.Flags = f
		return ""
	}
}

func msetNX(rs []*Record, as []Args, e *Env) Reply {
	for _, r := range rs {
		if r.Live {
			return number(0)
		}
	}
	for i, r := range rs {
		r.put(as[i].Value, 0, e)
	}
	return number(1)
}

// give writes the record's value and expiry into another record.
func (r *Record) give(to *Record, e *Env) {
	to.put(r.lend().Bytes, r.Expiry, e)
}

func rename(rs []*Record, as []Args, e *Env) Reply {
	from, to := rs[0], rs[1]
	onlyNew := as[0].Flags&NX != 0
	switch {
	case !from.Live:
		return fails("ERR no such key")
	case onlyNew && to.Live: // also if both are the same key
		return number(0)
	case from != to:
		from.give(to, e)
		from.delete()
	}
	if onlyNew {
		return number(1)
	}
	return Reply{Kind: OK}
}

// copyArgs reads the options DB and REPLACE.
func copyArgs(_ *Command, argv [][]byte, a *Args) string {
	for i := 3; i < len(argv); i++ {
		switch {
		case EqualFold(argv[i], "replace"):
			a.Flags |= XX
		case EqualFold(argv[i], "db") && i+1 < len(argv):
			i++
			if text := a.otherDB(argv[i]); text != "" {
				return text
			}
		default:
			return ErrSyntax
		}
	}
	return ""
}

func moveArgs(_ *Command, argv [][]byte, a *Args) string { return a.otherDB(argv[2]) }

func (a *Args) otherDB(text []byte) string {
	n, ok := ParseInt(text)
	switch {
	case !ok:
		return ErrNotInteger
	case n < 0 || n >= 1<<16:
		return ErrDB
	}
	a.OtherDB = int(n) + 1
	return ""
}

func copyRecord(rs []*Record, as []Args, e *Env) Reply {
	from, to := rs[0], rs[1]
	switch {
	case from == to:
		return fails(ErrSameObject)
	case !from.Live, to.Live && as[0].Flags&XX == 0:
		return from.replyInt(0)
	}
	from.give(to, e)
	return from.replyInt(1)
}

func move(rs []*Record, _ []Args, e *Env) Reply {
	from, to := rs[0], rs[1]
	switch {
	case from == to:
		return fails(ErrSameObject)
	case !from.Live || to.Live:
		return number(0)
	}
	from.give(to, e)
	from.delete()
	return number(1)
}
