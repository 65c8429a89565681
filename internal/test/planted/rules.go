package planted

// Rule is a design rule that planted bugs violate. Section is its group: §2 versions and time, §3 the
// meaning of OK, §4 the journal, §5 reads, §6 sessions and volumes, §7 repair, §8 three routers.
type Rule struct{ Section, Text string }

var (
	ruleNewer          = Rule{"§2", "what is applied anywhere is applied if it is newer"}
	ruleSeen           = Rule{"§2", "what is stamped is above everything seen"}
	ruleOneClock       = Rule{"§2", "records expire by one clock, which neither steps back nor leaps while the router runs"}
	ruleExpiryDurable  = Rule{"§2", "what was answered as expired stays so"}
	ruleOrder          = Rule{"§2", "of equal versions one wins everywhere; a checksum covers kind, expiry and value"}
	ruleDelete         = Rule{"§2", "a delete is a write, unless every copy answered that there is nothing"}
	ruleVolume         = Rule{"§2", "a volume of another number or geometry is refused"}
	ruleConfirmed      = Rule{"§3", "a copy is settled by its own synced confirmation"}
	ruleHinted         = Rule{"§3", "a copy that has not confirmed is settled by a durable note or mark"}
	ruleDeadline       = Rule{"§3", "who does not answer within the deadline is owed, and waited for no longer"}
	ruleReserve        = Rule{"§3", "room in the journal is reserved before anything is sent, and given back"}
	ruleHeld           = Rule{"§3", "what an operation holds, and is counted by, ends with it"}
	ruleNothing        = Rule{"§3", "what tells that nothing was done tells the truth"}
	ruleRefusals       = Rule{"§3", "nobody is refused whose servers are well and for whom there is room"}
	ruleBuffered       = Rule{"§3", "a write that no server took is on the router's disk with its record"}
	ruleJournalBudget  = Rule{"§4", "past its budget the journal shrinks entries, then collapses them; nothing is dropped silently"}
	ruleCap            = Rule{"§4", "the buffer refuses new writes when it is full"}
	ruleShrunk         = Rule{"§4", "a shrunk entry keeps kind and expiry"}
	ruleDirty          = Rule{"§4", "a dirty mark takes the place of what collapsed, durably"}
	ruleGeneration     = Rule{"§4", "a mark ends only by a comparison that began with it"}
	ruleEquality       = Rule{"§4", "a mark ends by equality with a clean copy, or of all copies"}
	ruleMisses         = Rule{"§4", "a write that a marked copy misses leaves its own note"}
	ruleJournalAlone   = Rule{"§4", "copies that are equal prove nothing of what the journal alone has"}
	ruleHintRemoval    = Rule{"§4", "a note ends only on a synced confirmation of its version or a newer one, which a restored volume can't outlive"}
	ruleHintKept       = Rule{"§4", "what a copy misses it is owed until it has it"}
	ruleNewest         = Rule{"§4", "an entry is the newest version that was acknowledged; no older one outlives it"}
	ruleSettled        = Rule{"§4", "everything at or below settled-through is settled or noted"}
	ruleSuspect        = Rule{"§4", "versions that an unclean end left are suspect until all copies were proved equal"}
	ruleFailed         = Rule{"§4", "after a failed sync the journal takes nothing"}
	ruleSteps          = Rule{"§4", "a step is on the journal's disk whole or not at all, and certainly before it is reported"}
	ruleLost           = Rule{"§4", "a note that can't be paid blocks neither reads nor other notes"}
	ruleAuthoritative  = Rule{"§5", "a copy vouches only if it is owed neither the key nor its partition"}
	ruleBasis          = Rule{"§5", "an answer needs a vouching copy, all copies, or the journal's record"}
	ruleLatest         = Rule{"§5", "the newest answer wins, and older copies are corrected"}
	ruleUncovered      = Rule{"§5", "an answer that not every copy holds is settled first"}
	ruleSynced         = Rule{"§5", "a server gives out a record only once it is synced"}
	ruleCorrupt        = Rule{"§5", "a rotten record is neither none nor confirmed, and its version still counts"}
	ruleKeyLock        = Rule{"§5", "what reads and writes a key has it for itself"}
	ruleReadStart      = Rule{"§5", "a read is judged by what was noted when it began"}
	ruleHot            = Rule{"§5", "a value counts without a server only until its key is changed"}
	ruleWiped          = Rule{"§6", "a wiped volume is owed everything, and what it confirmed counts no more"}
	ruleRolledBack     = Rule{"§6", "a volume that was rolled back is owed everything"}
	ruleIdentity       = Rule{"§6", "store ids and apply sequences are durable before a session counts"}
	ruleFrames         = Rule{"§6", "a damaged frame, a gap or a repeat closes the link"}
	ruleSilence        = Rule{"§6", "a silent server is given up"}
	ruleSession        = Rule{"§6", "an answer counts for the request that it was given to"}
	rulePause          = Rule{"§6", "the router does not blame servers for its own pause"}
	ruleCorrection     = Rule{"§7", "early correction goes on until nothing is owed"}
	ruleBothWays       = Rule{"§7", "a difference is repaired both ways"}
	ruleDigests        = Rule{"§7", "digests cover tombstones too"}
	ruleProved         = Rule{"§7", "the time since when all is equal is the beginning of a comparison of all copies"}
	ruleFlush          = Rule{"§7", "a flush reaches every copy and every note, and no server before it is durable"}
	ruleKeptDigests    = Rule{"§7", "the digest that a volume keeps of a partition is that of its records"}
	ruleEpochs         = Rule{"§6", "a router that was replaced is refused, one that takes over is not"}
	ruleFenced         = Rule{"§6", "a router on which no server may count acknowledges nothing"}
	ruleAdopted        = Rule{"§6", "an adoption knows what the servers know, and trusts no copy"}
	ruleRelaxed        = Rule{"§3", "with a relaxed durability, what is not synced ends no note, no mark and no doubt"}
	ruleTombstoneGC    = Rule{"§7", "a delete is forgotten once it is settled, by all copies that are there"}
	ruleAbsence        = Rule{"§7", "what a vouching copy has not, though it is settled, was deleted; one copy stays that can say so"}
	ruleJoin           = Rule{"§7", "a copy that joins vouches once it was found equal"}
	ruleLeave          = Rule{"§7", "a copy leaves when all that stay vouch for everything"}
	ruleVerified       = Rule{"§7", "the copies that stay are intact on disk before another one is dropped"}
	ruleScrub          = Rule{"§7", "a scrub repairs every corrupt value that has an intact copy"}
	ruleLeft           = Rule{"§7", "what a server has of a copy that has left counts for nothing, even if a restart brings the copy back"}
	ruleStableReplicas = Rule{"§7", "who is busy with a key counts on the same copies from beginning to end"}

	ruleVote       = Rule{"§8", "a vote is on disk before anybody hears of it"}
	ruleMember     = Rule{"§8", "a member is its volume, and an older copy of that is refused"}
	ruleFounded    = Rule{"§8", "a group is founded once, by all three"}
	ruleLead       = Rule{"§8", "who loses the lead drops its core and all connections at once"}
	ruleRows       = Rule{"§8", "a new core is made of the rows once the leader's own first entry is in them"}
	ruleTerms      = Rule{"§8", "each takeover has its own epoch, which two members have on disk"}
	ruleTime       = Rule{"§8", "expiry time goes on from the log"}
	ruleCommitted  = Rule{"§8", "only what two members have on disk counts as synced"}
	ruleReadIndex  = Rule{"§8", "an answer leaves only after a beat that began when its command had come"}
	ruleQueue      = Rule{"§8", "nothing overtakes an answer that waits for its beat"}
	ruleServe      = Rule{"§8", "a leader serves or steps down"}
	ruleIsolated   = Rule{"§8", "a router that is cut off sends its clients away"}
	ruleFill       = Rule{"§8", "the leader retains the log that follows a snapshot in transit"}
	ruleSmallest   = Rule{"§8", "the leader respects the smallest disk of the group"}
	ruleAtomicStep = Rule{"§8", "a step of the core is applied whole"}
)
