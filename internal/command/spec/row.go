package spec

// Row describes a command or subcommand.
type Row struct {
	Name        string // lower case; "client|list" for a subcommand
	Index       int    // position in All
	Subcommands []*Row

	Arity int // number of arguments, including the name; if negative, the negated minimum
	Flags Flags
	First int // index of the first key; 0: no keys
	Last  int // index of the last key; negative: counted from the end
	Step  int // distance from one key to the next
	// NumKeys is the index of the numkeys argument, which counts the keys that follow it; 0 if there is
	// none. These keys come after those of First, Last and Step.
	NumKeys int
	// CountsPairs means that a value follows each of those keys.
	CountsPairs bool
	// StoreKey returns the index of the destination that an option such as STORE names, or 0. It is nil if
	// the command has no such option.
	StoreKey func(argv [][]byte) int
	// KeyRange returns the indexes [from, to) of all keys, if First, Last and Step describe only a default.
	KeyRange func(argv [][]byte) (from, to int)
	// Options describes the key specifications after the first, if options name their keys.
	Options []KeyOption
	// StreamsFrom is the first index at which the word STREAMS may precede keys and their IDs; 0 if none.
	StreamsFrom int

	KeySpecs   string   // flags of each key specification: space-separated, with | between specifications
	Categories []string // of ACLs
	Tips       []string

	Since, Group, Summary string
	Args                  []Arg
}

// AcceptsArgCount reports whether n arguments, including the name, satisfy the arity.
func (r *Row) AcceptsArgCount(n int) bool {
	if r.Arity < 0 {
		return n >= -r.Arity
	}
	return n == r.Arity
}

// OnCollection reports whether the command belongs to a type of collection. SORT belongs to several.
func (r *Row) OnCollection() bool {
	return r.Group == "geo" || r.Group == "json" || r.Group == "bloom" || r.Is(Sorts) ||
		r.Group == "list" || r.Group == "hash" || r.Group == "set" || r.Group == "sorted-set" || r.Group == "stream"
}

// Is reports whether the command has any of the flags.
func (r *Row) Is(flags Flags) bool { return r.Flags&flags != 0 }

// Writes reports whether the command may change a key or publish a message.
func (r *Row) Writes() bool { return r.Is(Write | MayWrite) }

// HasKeys reports whether the command has key arguments. A shard channel has a key's position, but is none.
func (r *Row) HasKeys() bool { return r.KeySpecs != "" && !r.Is(Shard) }

// ReadsStreams reports whether the command is XREAD or XREADGROUP.
func (r *Row) ReadsStreams() bool { return r.StreamsFrom > 0 }
