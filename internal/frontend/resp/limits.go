package resp

import "github.com/distributedstorage/ds/internal/command/script"

// Limits bounds what one session may hold. All sessions share one Limits, and nobody changes it
// while a session lives.
type Limits struct {
	Databases int

	MaxKey     int // bytes; a longer key gets an error, and the connection stays open
	MaxValue   int // bytes; likewise
	MaxCommand int // bytes of all arguments of a command; likewise
	MaxReply   int // bytes of an answer made from several keys or partitions; beyond it, an error

	MaxArguments int // arguments of a command; beyond it, an error
	MaxInline    int // bytes of an inline command or a length; beyond it, the connection is closed
	MaxBulk      int // bytes that an argument may announce; beyond it, the connection is closed
	MaxPending   int // commands that wait for an answer; beyond it, the session takes no more
	MaxOut       int // bytes of answers not sent yet; beyond it, the session takes no more
	ValueWindow  int // bytes of values that may be asked for at a time, as estimated: see valueWindow

	Script script.Limits // of one run of a script
}

// DefaultLimits are the limits used where nothing else is configured.
func DefaultLimits() Limits {
	return Limits{
		Databases: 16,
		MaxKey:    64 << 10, MaxValue: 4 << 20, MaxCommand: 64 << 20, MaxReply: 32 << 20,
		MaxArguments: 1 << 20, MaxInline: 64 << 10, MaxBulk: 512 << 20,
		MaxPending: 4096, MaxOut: 256 << 10, ValueWindow: 32 << 20,
		Script: script.DefaultLimits,
	}
}

const (
	// partBits is how many bits of a tag number the parts of a command. Both Limits.MaxArguments
	// and kv.Partitions fit.
	partBits = 24
	partMask = 1<<partBits - 1

	// waveParts is how many parts of one command may be under way at a time.
	waveParts = 128
	// pageKeys is how many keys KEYS, DBSIZE and DS KEYS ask a partition for at a time.
	pageKeys = 1024
	// maxScanCount is the largest COUNT that SCAN uses. COUNT is only a hint, so more is no error.
	maxScanCount = 1 << 16

	// keepBuffer is the largest buffer that an idle session keeps, in bytes.
	keepBuffer = 128 << 10
	// keepAnswer is the largest answer buffer that is kept for reuse, in bytes. keepAnswers is how
	// many are kept.
	keepAnswer, keepAnswers = 4 << 10, 64
	// longText is from how many bytes on the text of a message is sent without copying it.
	longText = 1 << 10
	// keepArguments is the longest argument list that is kept for reuse.
	keepArguments = 1 << 10
)

// CommandOf is the number of the command that a tag belongs to, within its connection. All parts of
// a command have the same.
func CommandOf(tag uint64) uint64 { return tag >> partBits }
