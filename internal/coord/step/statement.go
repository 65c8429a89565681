package step

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Statement is one command of a step over several keys. It runs Do or Script, or else empties DB.
type Statement struct {
	Cmd  *command.Command
	Keys [][]byte
	DBs  []kv.DB        // for each key, its database
	Args []command.Args // for each key

	// Script runs commands by itself. Keys and DBs are those that it will probably need: the step
	// finds out by running it.
	Script command.Script

	DB kv.DB
}

// AllDatabases is the DB of a Statement that empties all databases.
const AllDatabases kv.DB = math.MaxUint16

// MaxKeys is how many keys a step may have.
const MaxKeys = 1 << 16

// ErrTooManyKeys is the error for more.
const ErrTooManyKeys = "ERR too many keys: one step may have 65536"

// NewStatement makes a command a statement of a step. a has its arguments, as Command.Read has read
// them. text is the error for the client, or "".
func NewStatement(do *command.Command, argv [][]byte, a *command.Args, db kv.DB) (p Statement, text string) {
	p.Cmd = do
	for i := do.First; i <= do.LastKey(len(argv)); i += do.Step {
		if do.Step == 2 {
			a.Value = argv[i+1]
		}
		p.Keys, p.DBs, p.Args = append(p.Keys, argv[i]), append(p.DBs, db), append(p.Args, *a)
		if do == command.Watch {
			a.N = 0
		}
	}
	if do == command.Move {
		p.Keys, p.DBs, p.Args = append(p.Keys, argv[1]), append(p.DBs, db), append(p.Args, *a)
	}
	if a.OtherDB > 0 {
		p.DBs[1] = kv.DB(a.OtherDB - 1)
	}
	if len(p.Keys) > MaxKeys {
		return p, ErrTooManyKeys
	}
	return p, ""
}
