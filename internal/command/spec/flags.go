package spec

import "strings"

// Flags is a set of properties of a command.
type Flags uint32

// The flags of Redis, in the order in which COMMAND reports them, and then the store's own.
const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM // may increase memory use, so it is rejected above maxmemory
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	SkipMonitor
	SkipSlowLog
	Fast
	NoAuth
	NoMandatoryKeys
	NoAsyncLoading
	NoMulti
	MovableKeys // the arguments determine where the keys are
	AllowBusy

	MayWrite     // counts as a write without the flag Write: it publishes, or updates a cache in a value
	Channel      // the first argument is a channel, for which the user needs permission
	Channels     // so are all arguments
	Patterns     // the channels are glob patterns
	Shard        // the channels are shard channels
	TwoDatabases // always involves a second database
	Sorts        // has the options of SORT, whose patterns name further keys
	NoData       // neither reads nor changes any state
	OwnRequest   // cannot be part of an atomic step, so scripts cannot call it, although Redis' can
	ReadsAllKeys // returns the values of any keys, without naming them
	Polling      // is sent continuously by an archiver or indexer, and stores no value
	NeedsAllKeys // affects every key, so the user must be allowed to read and write all
	LongValues   // its values may be strings above --max-value
)

// flagNames is indexed by bit number.
var flagNames = strings.Fields(`write readonly denyoom admin pubsub noscript blocking loading stale skip_monitor
	skip_slowlog fast no_auth no_mandatory_keys no_async_loading no_multi movablekeys allow_busy
	may_write channel channels patterns shard two_databases sorts no_data own_request reads_all_keys polling
	needs_all_keys long_values`)

// Reported returns the space-separated names of the flags that COMMAND reports.
func (f Flags) Reported() string {
	var names []string
	for bit, name := range flagNames {
		if f&(MayWrite-1)&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}
