package staging

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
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
	switch {
	case dump.ShapeOf(t) == dump.Sequence:
		return m.Size() + 2
	case dump.FormOf(t) == dump.Scores:
		return 2*m.Size() + 24
	}
	if m.Expiry != 0 { // the field is also in the index by expiry
		return m.Size() + int64(len(m.Name)) + 24
	}
	return m.Size() + 6
}

// MeasureString estimates how much a string that is loaded in parts adds to the size that maxmemory limits. The store
// leaves out the pieces that are zero.
func MeasureString(value io.Reader, size int64) (stored int64, err error) {
	const pieceOverhead = 8
	trees := tree.DefaultConfig()
	pieceBytes := int64(trees.PieceBytes())
	buffered := bufio.NewReaderSize(io.LimitReader(value, size), 256<<10)
	err = dump.SplitIntoParts(buffered, size, pieceBytes, func(int64, []byte) error {
		stored += pieceBytes + pieceOverhead
		return nil
	})
	return stored, err
}

// Exec sends commands to the key's database as a pipeline. Any error reply is an error.
type Exec func(commands ...[]string) ([]respcodec.Reply, error)

// Load is one attempt to load a collection or a long string.
type Load struct {
	// Name is the name of the temporary key.
	Name    string
	exec    Exec
	key     string
	kind    kv.Type
	members int64
	begun   bool
	// expiries holds the commands that set the expiries of fields. They are sent with the next batch.
	expiries [][]string
	marked   bool // the hash has markerField
}

// NewLoad returns a load that has not sent anything yet.
func NewLoad(exec Exec, key string, t kv.Type) *Load {
	return &Load{Name: fmt.Sprintf("%s%016x", Prefix, xxh3.HashString(key)), exec: exec, key: key, kind: t}
}

// markerField is added to a hash before any of its fields gets an expiry, and removed by the commit. The
// length of such a hash is unpredictable, so the marker shows that it is still the same key.
const markerField = Prefix + "\x00marker"

// Add runs a command of dump.SplitValue on the temporary key. No member of a hash or a set may be
// added twice.
func (l *Load) Add(words []string, members int) error {
	c := dump.CommandsOf(l.kind)
	if words[c.KeyIndex()] = l.Name; words[0] == "HPEXPIREAT" {
		l.expiries = append(l.expiries, slices.Clone(words))
		return l.mark()
	}
	if l.kind == kv.TypeString && l.begun {
		return l.addPart(words, members)
	}
	commands := append(l.expiries, words, l.renewCommand())
	if !l.begun {
		commands = slices.Insert(commands, 0, []string{"DEL", l.Name})
	}
	l.begun, l.expiries = true, nil
	replies, err := l.exec(commands...)
	if refusal, _ := errors.AsType[respcodec.Refusal](err); refusal != "" && string(refusal) == c.NoKeyError {
		return ErrDisturbed
	}
	if err != nil {
		return err
	}
	expected := int64(members)
	if l.members += expected; c.Shape == dump.Sequence {
		expected = l.members
	}
	if replies[len(replies)-2].N != expected && !c.ChecksAdds {
		return ErrDisturbed
	}
	return nil
}

func (l *Load) renewCommand(options ...string) []string {
	return append([]string{"PEXPIRE", l.Name, strconv.FormatInt(abandonedAfter.Milliseconds(), 10)}, options...)
}

// addPart is Add for a part of a string after the first. SETRANGE would recreate a lost key with the expected length,
// so only the lack of a TTL reveals the loss.
func (l *Load) addPart(words []string, growth int) error {
	replies, err := l.exec(words, l.renewCommand("XX"), l.renewCommand())
	if err != nil {
		return err
	}
	l.members += int64(growth)
	length, hadTTL := replies[0].N, replies[1].N == 1
	if length != l.members || !hadTTL {
		return ErrDisturbed
	}
	return nil
}

func (l *Load) mark() error {
	if l.marked {
		return nil
	}
	l.marked = true
	replies, err := l.exec([]string{"HSET", l.Name, markerField, ""}, []string{"HLEN", l.Name})
	if err == nil && replies[1].N != l.members+1 {
		return ErrDisturbed
	}
	return err
}

// Seal checks that the temporary key is complete, and watches it: the connection's next transaction fails if
// it changes. A hash whose fields expire is not watched, because it changes by itself.
func (l *Load) Seal() error {
	commands, expected := [][]string{{"WATCH", l.Name}, {dump.CommandsOf(l.kind).Length, l.Name}}, l.members
	if l.marked {
		commands, expected = append(l.expiries, []string{"HEXISTS", l.Name, markerField}), 1
	}
	replies, err := l.exec(commands...)
	if err == nil && replies[len(replies)-1].N != expected {
		return ErrDisturbed
	}
	return err
}

// CommitCommands returns the commands that give the sealed collection its name and its expiry (0 = none).
// They must run in the connection's next transaction.
func (l *Load) CommitCommands(expiry int64) [][]string {
	commands := [][]string{{"RENAME", l.Name, l.key}, {"PERSIST", l.key}}
	if expiry != 0 {
		commands[1] = []string{"PEXPIREAT", l.key, strconv.FormatInt(expiry, 10)}
	}
	if l.marked {
		commands = append(commands, []string{"HDEL", l.key, markerField})
	}
	return commands
}

// CreateCommands is like CommitCommands, but leaves an existing key as it is. The last command but one is a
// RENAMENX, which finds no key if the collection has expired.
func (l *Load) CreateCommands(expiry int64) [][]string {
	commands := [][]string{{"PERSIST", l.Name}}
	if expiry != 0 {
		commands[0] = []string{"PEXPIREAT", l.Name, strconv.FormatInt(expiry, 10)}
	}
	if l.marked {
		commands = append(commands, []string{"HDEL", l.Name, markerField})
	}
	return append(commands, []string{"RENAMENX", l.Name, l.key}, []string{"DEL", l.Name})
}

// CreateAtOnce returns a whole load as one transaction, which ends with CreateCommands. It modifies adds,
// which are the commands of dump.SplitIntoCommands.
func CreateAtOnce(r *dump.Record, adds [][]string) [][]string {
	l := NewLoad(nil, string(r.Key), r.Type)
	for _, words := range adds {
		words[dump.CommandsOf(r.Type).KeyIndex()] = l.Name
	}
	return slices.Concat([][]string{{"DEL", l.Name}}, adds, l.CreateCommands(r.Expiry))
}

// Abandon tries to delete the temporary key.
func (l *Load) Abandon() { _, _ = l.exec([]string{"DEL", l.Name}) }
