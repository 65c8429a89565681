package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/hashslot"
)

// Rules are the conditions under which a client's command is admitted, whether it comes alone, in a
// transaction or from a script. The zero value checks only the arity.
type Rules struct {
	User  *acl.User  // nil if unrestricted
	Names spec.Names // for the lookup that precedes Admit
	// MaxKey limits the keys that a command may create, and MaxValue all arguments but keys. Both are in bytes,
	// and 0 for no limit. Longer keys that are already stored can be read and deleted.
	MaxKey, MaxValue int
	// MaxString replaces MaxValue, if it is higher, for the arguments that may be strings.
	MaxString int

	Unauthenticated bool
	InScript        bool
	ReadOnly        bool
	Replica         bool // the store is not the primary; unlike ReadOnly, it allows PUBLISH and PFCOUNT
	OverMaxMemory   bool
	OneDatabase     bool // as in a cluster
	OneSlot         bool // the keys of all admitted commands must be in one hash slot
	ReservesKey     bool // IndexesKey may not be written

	slot int // that slot plus 1, or 0 before the first key
}

// Reason is why a command is refused.
type Reason uint8

// The reasons, in the order in which Admit checks them.
const (
	Admitted Reason = iota
	UnknownCommand
	WrongArity
	NeedsAuth
	NotInScripts
	NoPermission
	WritesForbidden
	CrossSlot
	NotInCluster
	OnReplica
	OverMaxMemory
	TooLong
	ReservedKey
	// PatternDenied is for SORT. Redis reports it when the command runs, so it does not abort a transaction.
	PatternDenied
)

// Refusal is the result of Admit.
type Refusal struct {
	Reason Reason
	Denied acl.Reason // for NoPermission
	// Text is the denied command, key or channel for NoPermission. From NotInCluster on it is the error reply,
	// which is the same for all callers.
	Text string
}

// Admit checks whether a command may run, regardless of the stored data. row is nil for an unknown command.
func (r *Rules) Admit(row *spec.Row, argv [][]byte) Refusal {
	switch {
	case row == nil:
		return Refusal{Reason: UnknownCommand}
	case !row.AcceptsArgCount(len(argv)):
		return Refusal{Reason: WrongArity}
	case r.Unauthenticated && !row.Is(spec.NoAuth):
		return Refusal{Reason: NeedsAuth}
	case r.InScript && row.Is(spec.NoScript|spec.OwnRequest):
		return refuseInScript(row)
	}
	if r.User != nil {
		if denied, object := r.User.Check(row, argv); denied != acl.Allowed {
			return Refusal{NoPermission, denied, object}
		} else if row.Is(spec.ReadsAllKeys) && !r.User.ReadsAllKeys(row, argv) {
			return Refusal{Reason: PatternDenied, Text: "NOPERM this command needs permission to read all keys (%R~*)"}
		} else if row.Is(spec.NeedsAllKeys) && !r.User.AllowsAllKeys(row, argv, acl.Read|acl.Write) {
			return Refusal{Reason: PatternDenied, Text: "NOPERM this command needs permission to read and write all keys (~*)"}
		}
	}
	switch {
	case r.ReadOnly && row.Writes():
		return Refusal{Reason: WritesForbidden}
	case r.OneSlot && !r.ClaimSlots(row, argv):
		return Refusal{Reason: CrossSlot}
	case r.OneDatabase:
		if text := r.checkCluster(row, argv); text != "" {
			return Refusal{Reason: NotInCluster, Text: text}
		}
	}
	if r.Replica && row.Is(spec.Write) {
		return Refusal{Reason: OnReplica, Text: fault.ReadOnly.Text()}
	}
	if r.OverMaxMemory && row.Is(spec.DenyOOM) {
		return Refusal{Reason: OverMaxMemory, Text: fault.MaxMemory}
	}
	if text := r.checkLengths(row, argv); text != "" {
		return Refusal{Reason: TooLong, Text: text}
	}
	if r.ReservesKey && writesIndexesKey(row, argv) {
		return Refusal{Reason: ReservedKey, Text: ErrReservedKey}
	}
	if r.User != nil && row.Is(spec.Sorts) {
		if patterns := sortPatterns(argv); len(patterns) > 0 && !r.User.ReadsAllKeys(row, argv) {
			return Refusal{Reason: PatternDenied, Text: "ERR " + patterns[0].Option + " option of SORT denied due to insufficient ACL permissions."}
		}
	}
	return Refusal{}
}

// SearchOutsideAdvice ends the error for FT.* in a transaction or a script, whose own writes no index has yet.
const SearchOutsideAdvice = ": send search commands on their own, or in a pipeline without MULTI"

func refuseInScript(row *spec.Row) Refusal {
	if row.Group == spec.SearchGroup {
		return Refusal{Reason: NotInScripts, Text: "ERR This Redis command is not allowed from script" + SearchOutsideAdvice}
	}
	return Refusal{Reason: NotInScripts}
}

// ClaimSlots reports whether a command's keys, or its shard channels, are in the slot of all earlier ones.
func (r *Rules) ClaimSlots(row *spec.Row, argv [][]byte) bool {
	for i := range row.KeyIndexes(argv) {
		slot := hashslot.Of(argv[i]) + 1
		if r.slot = cmp.Or(r.slot, slot); r.slot != slot {
			return false
		}
	}
	return true
}

// checkCluster returns the error for a command that could reach another database or slot, or "".
func (r *Rules) checkCluster(row *spec.Row, argv [][]byte) string {
	switch {
	case row.Is(spec.TwoDatabases):
		return "ERR " + strings.ToUpper(row.Name) + " is not allowed in cluster mode"
	case Of(row) == Copy && Copy.ParseArgs(argv, new(Args), 1) == ErrDB:
		return "ERR Copying to another database is not allowed in cluster mode"
	case row.Is(spec.Sorts) && r.OneSlot:
		return checkSortSlots(argv)
	}
	return ""
}

// checkLengths returns the error for a key or value that is too long, or "".
func (r *Rules) checkLengths(row *spec.Row, argv [][]byte) string {
	shortest := min(r.MaxKey, r.MaxValue)
	isExempt := row.Is(spec.Polling) && !row.HasKeys()
	if shortest == 0 || isExempt || !slices.ContainsFunc(argv, func(a []byte) bool { return len(a) > shortest }) {
		return ""
	}
	isKey := make([]bool, len(argv))
	for i, flags := range row.KeyFlags(argv) {
		if n := len(argv[i]); n > r.MaxKey && (n > kv.MaxKey || row.MayCreate(flags)) {
			return KeyLimitText(n, r.MaxKey)
		}
		isKey[i] = true
	}
	for i, a := range argv {
		if isKey[i] {
			continue
		}
		if text := r.CheckValue(row, i, len(a)); text != "" {
			return text
		}
	}
	return ""
}

// firstValueIndex is the position from which an argument may be a string: it follows a key, a count or a script.
const firstValueIndex = 2

// CheckValue returns the error for an argument of n bytes that is no key, or "". row is nil for an unknown command.
func (r *Rules) CheckValue(row *spec.Row, index, n int) string {
	limit, setting := r.MaxValue, "--max-value"
	if row != nil && row.Is(spec.LongValues) && index >= firstValueIndex && r.MaxString > limit {
		limit, setting = r.MaxString, "--transaction-budget"
	}
	if n <= limit {
		return ""
	}
	text := fmt.Sprintf("ERR value of %d bytes is longer than the limit of %d bytes (%s)", n, limit, setting)
	if row != nil && Of(row) == Restore {
		text += PayloadAdvice
	}
	return text
}

// KeyLimitText returns the error reply for a key of n bytes.
func KeyLimitText(n, limit int) string {
	return fmt.Sprintf("ERR key of %d bytes is longer than the limit of %d bytes (--max-key)", n, limit)
}
