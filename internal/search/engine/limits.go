package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// The limits of a definition. Those of fields and dimensions are at least Redis'.
const (
	maxDefinitionBytes = 1 << 20
	maxFields          = 1024
	maxPrefixes        = 1024
	maxDimension       = 32768
)

// The limits of a query.
const (
	maxQueryBytes = 8 << 20 // with the value of a parameter at each use
	maxQueryTerms = 65536   // words, tags and conditions
	// Redis OM adds a pair of parentheses for each condition of a chain.
	maxQueryDepth   = 512
	maxPatternBytes = 1024 // of a wildcard or fuzzy term, whose cost is the product of two lengths
	maxYields       = 64   // distances with a name, each of which is computed for each hit
	maxReturnFields = 1024
	maxReturnBytes  = 1 << 20  // of the names and paths after RETURN
	maxReturnWork   = 16 << 30 // the bytes of a page's documents times the fields after RETURN, and their paths' work
)

// The errors for limits that the caller sets.
var (
	// ErrTimeout is Redis' error for a search that took too long, for a stop function to return.
	ErrTimeout = errors.New("Timeout limit was reached") //lint:ignore ST1005 Clients know this text.
	// ErrReplyTooLarge is returned by a Renderer.
	ErrReplyTooLarge = errors.New("ERR the reply is too large: use a smaller LIMIT, or RETURN fewer fields")
	// ErrTooLarge is returned by Load and Index.Compact.
	ErrTooLarge = errors.New("the saved index exceeds the memory limit")
)

const maxQuotedBytes = 128

// errorf returns an error of one short line, whatever a client has put into the strings among args.
func errorf(format string, args ...any) error {
	for i, arg := range args {
		if s, ok := arg.(string); ok {
			args[i] = spec.SingleLine(strings.ToValidUTF8(s[:min(len(s), maxQuotedBytes)], "?"))
		}
	}
	return fmt.Errorf(format, args...)
}

// The costs of a search's steps, in about a nanosecond each.
const (
	rowCost      = 10
	termCost     = 20
	bitmapCost   = 20_000 // of an operation on sets of a million rows
	pollInterval = 100_000
)

// freeBytes is the memory that a search may use without asking, so that a small one never waits for a large one.
const freeBytes = 16 << 10

// budget counts the work and the memory of a search, and asks the caller whether it may go on.
type budget struct {
	stop  func() error
	spent int // since the last call of stop

	reserve        func(bytes int64) error
	held, reserved int // bytes

	err error // once it is set, all loops end and their results are void
}

// hold accounts for memory, and reports whether the search may go on.
func (b *budget) hold(bytes int) bool {
	b.held += bytes
	if b.err == nil && b.reserve != nil && b.held > max(b.reserved, freeBytes) {
		b.reserved = b.held
		b.err = b.reserve(int64(b.held))
	}
	return b.err == nil
}

// releaseTo undoes the calls of hold since held had a value.
func (b *budget) releaseTo(held int) { b.held = held }

// spend accounts for work, and reports whether the search may go on.
func (b *budget) spend(cost int) bool {
	b.spent += cost
	if b.spent >= pollInterval {
		b.poll()
	}
	return b.err == nil
}

func (b *budget) poll() {
	b.spent = 0
	if b.err == nil && b.stop != nil {
		b.err = b.stop()
	}
}
