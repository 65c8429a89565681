package command

// This file implements the trimming of XADD and XTRIM.

// trimOptions are the options that XADD and XTRIM share.
type trimOptions struct {
	byLength, byID bool
	approximate    bool
	maxLen         int64
	minID          streamID
	limit          int64 // 0 means none
	hasLimit       bool
	policy         referencePolicy
}

// defaultTrimLimit is the LIMIT of approximate trimming.
const defaultTrimLimit = 10_000

// parseOption parses the option at the start of args. It returns the number of arguments that it has used,
// which is 0 if there is no such option.
func (o *trimOptions) parseOption(args [][]byte) (used int, failure string) {
	byLength, ok := EqualFold(args[0], "maxlen"), false
	switch {
	case o.policy.parse(args[0]):
		return 1, ""
	case len(args) < 2:
		return 0, ""
	case EqualFold(args[0], "limit"):
		o.limit, failure = parseAtLeastZero(args[1], "ERR The LIMIT argument must be >= 0.")
		o.hasLimit = true
		return 2, failure
	case !byLength && !EqualFold(args[0], "minid"):
		return 0, ""
	case o.byLength || o.byID:
		return 0, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	}
	if used = 2; len(args) > 2 && (EqualFold(args[1], "~") || EqualFold(args[1], "=")) {
		used, o.approximate = 3, args[1][0] == '~'
	}
	if o.byLength, o.byID = byLength, !byLength; byLength {
		o.maxLen, failure = parseAtLeastZero(args[used-1], "ERR The MAXLEN argument must be >= 0.")
	} else if o.minID, ok = parseStreamID(args[used-1], 0); !ok {
		failure = errStreamID
	}
	return used, failure
}

func parseAtLeastZero(text []byte, ifNegative string) (n int64, failure string) {
	n, ok := ParseInt(text)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n < 0:
		return 0, ifNegative
	}
	return n, ""
}

// check returns the error for options that do not fit together, or "". required means that one must trim.
func (o *trimOptions) check(required bool) string {
	switch trims := o.byLength || o.byID; {
	case o.limit != 0 && !trims:
		return "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	case required && !trims:
		return "ERR syntax error, XTRIM must be called with a trimming strategy"
	case o.hasLimit && !o.approximate:
		return "ERR syntax error, LIMIT cannot be used without the special ~ option"
	case o.approximate && !o.hasLimit:
		o.limit = defaultTrimLimit
	}
	return ""
}

// trim removes the oldest entries, and returns their number. It reads none of them.
func (s stream) trim(o *trimOptions) int {
	n := 0
	if o.byLength {
		n = int(max(0, int64(s.Len(entryTree))-o.maxLen))
	} else if o.byID {
		n, _, _ = s.Find(entryTree, o.minID.key(nil))
	}
	if n == 0 {
		return 0
	}
	h := s.readHeader()
	limited := n
	if o.limit > 0 {
		limited = int(min(int64(n), o.limit))
	}
	if o.policy != onlyAcknowledged {
		n = s.removeOldest(limited, o, h.added)
	} else if o.byID {
		n = s.removeAcknowledged(n, limited)
	} else {
		n = s.removeAcknowledged(s.Len(entryTree), limited)
	}
	if n > 0 {
		s.writeHeader(h)
	}
	return n
}

// removeOldest removes up to n entries, and returns their number. As in Redis, DELREF does not round.
func (s stream) removeOldest(n int, o *trimOptions, added int64) int {
	if o.policy == deleteReferences {
		s.removeReferences(n)
	} else if o.approximate {
		n = s.wholeBlocks(n, added)
	}
	if n > 0 {
		s.Remove(entryTree, 0, n)
	}
	return n
}

// Approximate trimming removes blocks of entries that resemble the nodes of Redis' radix tree.
const (
	blockEntries = 100
	blockBytes   = 4096
)

// wholeBlocks rounds n down to the end of a block or of the stream.
func (s stream) wholeBlocks(n int, added int64) int {
	if n == s.Len(entryTree) {
		return n
	}
	first, _ := s.At(entryTree, 0)
	block := uint64(min(max(1, blockBytes/(1+len(first.Value))), blockEntries))
	removed := uint64(added - int64(s.Len(entryTree)))
	return max(0, n-int((removed+uint64(n))%block))
}
