package planted

// Rule is a design rule that planted bugs violate. Section is its group: §2 versions and time, §3 the
// meaning of OK, §4 the journal, §5 reads, §6 sessions and volumes, §7 repair, §8 three routers,
// §9 collections.
type Rule struct{ Section, Text string }

var (
	ruleNewer          = Rule{"§2", "a record is applied only if it is newer"}
	ruleSeen           = Rule{"§2", "a new version is above every version seen"}
	ruleOneClock       = Rule{"§2", "records expire by one clock, which neither steps back nor leaps while the router runs"}
	ruleExpiryDurable  = Rule{"§2", "a key reported as expired stays expired"}
	ruleOrder          = Rule{"§2", "equal versions have the same winner everywhere; a checksum covers kind, expiry and value"}
	ruleDelete         = Rule{"§2", "a delete is a write, unless every replica reported the key as absent"}
	ruleVolume         = Rule{"§2", "a volume of another number or geometry is refused"}
	ruleConfirmed      = Rule{"§3", "a replica counts as written only after its own synced confirmation"}
	ruleHinted         = Rule{"§3", "a replica that has not confirmed is covered by a durable hint or dirty flag"}
	ruleEarlyReply     = Rule{"§3", "a reply precedes those of healthy replicas only if the journal is on as many disks"}
	ruleDeadline       = Rule{"§3", "a replica that misses the deadline gets a hint, and is no longer awaited"}
	ruleReserve        = Rule{"§3", "journal space is reserved before anything is sent, and released afterwards"}
	ruleHeld           = Rule{"§3", "an operation releases its resources and quotas when it ends"}
	ruleNothing        = Rule{"§3", "an error that says nothing was done is true"}
	ruleRefusals       = Rule{"§3", "a request is not refused if its servers are healthy and there is capacity"}
	ruleBuffered       = Rule{"§3", "a write that no server accepted is on the router's disk with its record"}
	ruleJournalBudget  = Rule{"§4", "past its budget the journal shrinks entries, then collapses them; nothing is dropped silently"}
	ruleCap            = Rule{"§4", "the buffer refuses new writes when it is full"}
	ruleShrunk         = Rule{"§4", "a shrunk entry keeps kind and expiry"}
	ruleDirty          = Rule{"§4", "a durable dirty flag replaces collapsed hints"}
	ruleGeneration     = Rule{"§4", "a dirty flag is cleared only by a sweep that started after it was set"}
	ruleEquality       = Rule{"§4", "a dirty flag is cleared by equality with a clean replica, or of all replicas"}
	ruleMisses         = Rule{"§4", "a write that a dirty replica misses gets its own hint"}
	ruleJournalAlone   = Rule{"§4", "equal replicas prove nothing about records that only the journal has"}
	ruleHintRemoval    = Rule{"§4", "a hint is removed only on a synced confirmation of its version or a newer one, whose loss by a restore would be detected"}
	ruleHintKept       = Rule{"§4", "a replica keeps the hint for a missed write until it has that write"}
	ruleNewest         = Rule{"§4", "an entry is the newest version that was acknowledged; no older one outlives it"}
	ruleSettled        = Rule{"§4", "everything at or below settled-through is settled or noted"}
	ruleSuspect        = Rule{"§4", "versions left by a crash are suspect until all replicas are verified equal"}
	ruleFailed         = Rule{"§4", "after a failed sync the journal accepts no writes"}
	ruleSteps          = Rule{"§4", "a step reaches the journal's disk atomically, and before it is reported"}
	ruleLost           = Rule{"§4", "a hint that cannot be replayed blocks neither reads nor other hints"}
	ruleAuthoritative  = Rule{"§5", "a replica is authoritative only if it has no hint for the key and its partition is not dirty"}
	ruleBasis          = Rule{"§5", "a reply needs an authoritative replica, all replicas, or the journal's record"}
	ruleLatest         = Rule{"§5", "the newest response wins, and stale replicas are repaired"}
	ruleUncovered      = Rule{"§5", "a record that not every replica holds is settled before it is returned"}
	ruleSynced         = Rule{"§5", "a server returns a record only once it is synced"}
	ruleCorrupt        = Rule{"§5", "a corrupt record is neither absent nor confirmed, and its version still counts"}
	ruleKeyLock        = Rule{"§5", "a read-modify-write has exclusive access to its key"}
	ruleLockOrder      = Rule{"§5", "a transaction waits only for older ones"}
	rulePipeline       = Rule{"§5", "the requests of a pipeline take effect in order"}
	ruleReadStart      = Rule{"§5", "a read is evaluated against the hints that existed when it began"}
	ruleHot            = Rule{"§5", "a cached value is served only until its key changes"}
	ruleWiped          = Rule{"§6", "a wiped volume needs a full resync, and its earlier confirmations are void"}
	ruleRolledBack     = Rule{"§6", "a rolled back volume needs a full resync"}
	ruleIdentity       = Rule{"§6", "store ids and apply sequences are durable before a session counts"}
	ruleFrames         = Rule{"§6", "a damaged frame, a gap or a repeat closes the link"}
	ruleSilence        = Rule{"§6", "a silent server is declared down"}
	ruleSession        = Rule{"§6", "a response counts only for its own request"}
	rulePause          = Rule{"§6", "the router does not blame servers for its own pause"}
	ruleCorrection     = Rule{"§7", "early correction continues until no hints are left"}
	ruleBothWays       = Rule{"§7", "a difference is repaired both ways"}
	ruleDigests        = Rule{"§7", "digests cover tombstones too"}
	ruleProved         = Rule{"§7", "the last-verified time is the start of a sweep of all replicas"}
	ruleFlush          = Rule{"§7", "a flush reaches every replica and every hint, and no server before it is durable"}
	ruleKeptDigests    = Rule{"§7", "a volume's stored digest of a partition matches its records"}
	ruleEpochs         = Rule{"§6", "a router that was replaced is refused, one that takes over is not"}
	ruleFenced         = Rule{"§6", "a router that no server may trust acknowledges nothing"}
	ruleAdopted        = Rule{"§6", "an adoption recovers the servers' state, and trusts no replica"}
	ruleRelaxed        = Rule{"§3", "with relaxed durability, unsynced data clears no hint, dirty flag or suspect version"}
	ruleTombstoneGC    = Rule{"§7", "a tombstone is collected once it is settled, by all connected replicas"}
	ruleAbsence        = Rule{"§7", "a settled record that an authoritative replica lacks was deleted; one such replica always remains"}
	ruleJoin           = Rule{"§7", "a joining replica becomes authoritative once it is found equal"}
	ruleLeave          = Rule{"§7", "a replica leaves only when all remaining ones are fully authoritative"}
	ruleVerified       = Rule{"§7", "the remaining replicas are intact on disk before another one is dropped"}
	ruleScrub          = Rule{"§7", "a scrub repairs every corrupt value that has an intact copy"}
	ruleLeft           = Rule{"§7", "a server's data for a replica that has left is ignored, even if a restart brings the replica back"}
	ruleStableReplicas = Rule{"§7", "an operation uses the same replicas from start to end"}

	ruleVote       = Rule{"§8", "a vote is on disk before it is sent"}
	ruleMember     = Rule{"§8", "a member is identified by its volume, and an older copy of it is refused"}
	ruleFounded    = Rule{"§8", "a group is founded once, by all three"}
	ruleLead       = Rule{"§8", "a deposed leader drops its core and all connections at once"}
	ruleRows       = Rule{"§8", "a new core is built from the rows only after the leader's own first entry is applied"}
	ruleTerms      = Rule{"§8", "each takeover has its own epoch, which two members have on disk"}
	ruleTime       = Rule{"§8", "expiry time continues from the log"}
	ruleCommitted  = Rule{"§8", "a write counts as synced only when two members have it on disk"}
	ruleReadIndex  = Rule{"§8", "a reply is sent only after a ReadIndex round that started after its command arrived"}
	ruleQueue      = Rule{"§8", "nothing overtakes a reply that waits for its ReadIndex round"}
	ruleServe      = Rule{"§8", "a leader serves or steps down"}
	ruleIsolated   = Rule{"§8", "an isolated router disconnects its clients"}
	ruleFill       = Rule{"§8", "the leader retains the log that follows a snapshot in transit"}
	ruleSmallest   = Rule{"§8", "the leader respects the smallest disk of the group"}
	ruleAtomicStep = Rule{"§8", "a step of the core is applied atomically"}

	rulePageID         = Rule{Collections, "no page ID is used twice"}
	rulePagesSettled   = Rule{Collections, "a record names only settled pages"}
	ruleSwapSettled    = Rule{Collections, "pages are deleted only after the record that replaces them is settled and synced"}
	ruleVoidRun        = Rule{Collections, "a run that lacked a page has no effect"}
	ruleReruns         = Rule{Collections, "a round holds the pages that it has read, and its reruns end"}
	ruleTreeCache      = Rule{Collections, "a cached tree is compared with its record before each use"}
	ruleAnchorFirst    = Rule{Collections, "the anchor is settled before the first page"}
	ruleAnchorMoves    = Rule{Collections, "an anchor lists every key that may hold its tree, and is deleted only if unchanged"}
	ruleCollectorRests = Rule{Collections, "the collector rests while a crash has left suspect versions"}
	ruleYoungPages     = Rule{Collections, "the collector spares the pages of a checkpoint in progress, and all later ones"}
	ruleSwapSilent     = Rule{Collections, "a swap is no write for WATCH"}
	rulePagesPass      = Rule{Collections, "requests for pages pass a partition that is held for a move"}
	ruleLongRun        = Rule{Collections, "a long run is repeated after a flush, or a write to a watched key"}
	rulePins           = Rule{Collections, "a snapshot's pages stay until it is dropped"}
	ruleEvictedFree    = Rule{Collections, "eviction counts an evicted tree as free at once"}
	ruleVolumeMarked   = Rule{Collections, "a volume is marked before its first collection"}
	ruleJoinOnce       = Rule{Collections, "a transaction that lacks pages does not try again to join a batch"}
	ruleDrain          = Rule{Collections, "a nearly full server takes pops, checkpoints and swaps"}
	ruleFieldStaysGone = Rule{Collections, "a field that a client has seen expire stays expired"}
	ruleFieldIsChange  = Rule{Collections, "the expiry of a field is a change for WATCH"}
	ruleFieldsPurged   = Rule{Collections, "expired fields are purged without a client"}
	ruleOwnTTL         = Rule{Collections, "only a key's own TTL makes it volatile"}
	ruleStreamIDs      = Rule{Collections, "the IDs of a stream only rise"}
	ruleDeliveries     = Rule{Collections, "a delivery or acknowledgement that was answered is in the stream's record"}
	ruleNoGarbage      = Rule{Collections, "every page that no record names is deleted"}
)

// Collections is the section of the rules that only seeds with collections can test.
const Collections = "§9"
