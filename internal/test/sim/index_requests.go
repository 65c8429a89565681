package sim

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// FirstReaderConn is the lowest connection of World.Indexers and World.Feed, and FeedConn the highest. Router.OnReply
// does not get their replies.
const FirstReaderConn step.ConnID = 3 << 30

func isReaderConn(conn step.ConnID) bool { return FirstReaderConn <= conn && conn <= FeedConn }

// ChangesRequest returns the request of DS CHANGES.
func ChangesRequest(expiry int64, prefixes ...string) step.Input {
	var list [][]byte
	for _, prefix := range prefixes {
		list = append(list, []byte(prefix))
	}
	args := command.Args{N: step.ChangesOfDocuments, M: expiry, Value: command.PackPrefixes(list)}
	return step.Input{Op: step.OpListChanges, Args: args}
}

// HeadsRequest returns a request of DS HEADS.
func HeadsRequest(keys *command.KeyRange) step.Input {
	in := step.Input{Op: step.OpListRange, Args: command.Args{M: step.ListsForIndex}}
	in.SetRange(keys)
	return in
}

// SealRequest returns a transaction that reads keys with a command like DS DOCUMENT, and ends with DS SEAL.
func SealRequest(read *command.Command, db kv.DB, keys ...string) step.Input {
	in := step.Input{Op: step.OpExec}
	for _, key := range keys {
		var s step.Statement
		s.SetCommand(read, [][]byte{[]byte("ds"), []byte("document"), []byte(key)}, &command.Args{}, db)
		in.Statements = append(in.Statements, s)
	}
	in.Statements = append(in.Statements, step.Statement{Script: sealScript{}})
	return in
}

// sealScript is DS SEAL as a statement. It implements command.Script.
type sealScript struct{}

func (sealScript) Run(store command.Store) (reply command.Reply, abort string) {
	store.SealChanges()
	return command.Reply{Kind: command.OK}, ""
}

func (sealScript) RefuseWrites() bool       { return true }
func (sealScript) Cost() int64              { return 0 }
func (sealScript) DeclaresKeys() bool       { return true }
func (sealScript) Kind() command.ScriptKind { return command.Builtin }
