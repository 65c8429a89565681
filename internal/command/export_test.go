package command

// These names are for the tests that use package keyspace, which imports this one.
const (
	EntrySlack         = entrySlack
	ErrBeyondRedis     = errBeyondRedis
	ErrCorruptSketch   = errCorruptSketch
	ErrFieldCount      = errFieldCount
	ErrGroupName       = errGroupName
	ErrNoSketch        = errNoSketch
	ErrPairName        = errPairName
	ErrPairNeedsID     = errPairNeedsID
	ErrPairRepeated    = errPairRepeated
	ErrSortTooLarge    = errSortTooLarge
	ErrSortWeight      = errSortWeight
	ErrStreamID        = errStreamID
	ExpiredPairsPerAdd = expiredPairsPerAdd
	MaxDocumentBytes   = maxDocumentBytes
	MaxGroupName       = maxGroupName
	MaxValueAdvice     = maxValueAdvice
	PendingBatch       = pendingBatch
	SortItemOverhead   = sortItemOverhead
	StateTree          = stateTree
)

var (
	BitAt                = bitAt
	BitOperatorNames     = bitOperatorNames
	CheckSortSlots       = checkSortSlots
	PairsByAgePrefix     = pairsByAgePrefix
	PairsByExpiryPrefix  = pairsByExpiryPrefix
	PairsByMessagePrefix = pairsByMessagePrefix
	PayloadLimitText     = payloadLimitText
	PutBit               = putBit
	SortBatchBytes       = &sortBatchBytes
	CopyCollection       = (*Record).copyCollectionTo
)

func WindowBytes(pieceBytes int) int { return (&pieces{size: pieceBytes}).windowBytes() }
