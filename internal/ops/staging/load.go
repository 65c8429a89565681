package staging

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/ops/dump"
)

// Prefix begins the name of every temporary key.
const Prefix = "dsctl-loading:"

// abandonedAfter is the TTL of a temporary key. Each batch renews it.
const abandonedAfter = 10 * time.Minute

// ErrDisturbed means that the temporary key did not have the expected members. The load may be started again.
var ErrDisturbed = errors.New("a temporary key (" + Prefix + "…) was evicted, or changed by another client")

// BatchLimit returns the size of a batch for a store with this --max-value. A large batch is faster for a
// sorted set, whose second tree changes at random places.
func BatchLimit(maxValue int64) dump.Limit {
	return dump.Limit{Members: 20_000, Bytes: min(maxValue, 1<<20)}
}

// StoredBytes estimates how much a member adds to the size that maxmemory limits.
func StoredBytes(t kv.Type, m *dump.Member) int64 {
	switch t {
	case kv.TypeList:
		return m.Size() + 2
	case kv.TypeSortedSet:
		return 2*m.Size() + 24
	}
	return m.Size() + 6
}

// Exec sends commands to the key's database as a pipeline, and returns the integer of each reply. Any error
// reply is an error.
type Exec func(commands ...[]string) ([]int64, error)

// Load is one attempt to load a collection.
type Load struct {
	// Name is the name of the temporary key.
	Name    string
	exec    Exec
	key     string
	kind    kv.Type
	members int64
}

// NewLoad returns a load that has not sent anything yet.
func NewLoad(exec Exec, key string, t kv.Type) *Load {
	return &Load{Name: fmt.Sprintf("%s%016x", Prefix, xxh3.HashString(key)), exec: exec, key: key, kind: t}
}

// Add runs a command of dump.SplitIntoCommands on the temporary key. No member of a hash or a set may be
// added twice.
func (l *Load) Add(words []string, members int) error {
	words[1] = l.Name
	commands := [][]string{{"DEL", l.Name}, words, {"PEXPIRE", l.Name, strconv.FormatInt(abandonedAfter.Milliseconds(), 10)}}
	if l.members > 0 {
		commands = commands[1:]
	}
	replies, err := l.exec(commands...)
	if err != nil {
		return err
	}
	expected := int64(members)
	if l.members += expected; l.kind == kv.TypeList {
		expected = l.members
	}
	if replies[len(replies)-2] != expected {
		return ErrDisturbed
	}
	return nil
}

// Seal checks that the temporary key is complete, and watches it: the connection's next transaction fails if
// it changes.
func (l *Load) Seal() error {
	replies, err := l.exec([]string{"WATCH", l.Name}, []string{dump.LengthCommand(l.kind), l.Name})
	if err == nil && replies[1] != l.members {
		return ErrDisturbed
	}
	return err
}

// CommitCommands returns the commands that give the sealed collection its name and its expiry (0 = none).
// They must run in the connection's next transaction.
func (l *Load) CommitCommands(expiry int64) [][]string {
	if expiry == 0 {
		return [][]string{{"RENAME", l.Name, l.key}, {"PERSIST", l.key}}
	}
	return [][]string{{"RENAME", l.Name, l.key}, {"PEXPIREAT", l.key, strconv.FormatInt(expiry, 10)}}
}

// Abandon tries to delete the temporary key.
func (l *Load) Abandon() { _, _ = l.exec([]string{"DEL", l.Name}) }
