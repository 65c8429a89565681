package campaign

import (
	"errors"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// state is a rare state that a campaign must reach at least once, to show that its code path was tested.
type state uint8

const (
	stateHinted state = iota
	stateBuffered
	stateHintReplayed
	stateLateCorrection
	stateDirty
	stateClean
	stateWiped
	stateRolledBack
	stateServerDown
	stateBehind
	stateFlush
	statePause
	stateDifference
	stateRefused
	stateVanished
	stateKilledUnsynced
	stateRouterUnsynced
	stateTornJournal
	stateRestartInCorrection
	stateRepliedAfterHint
	stateBusy
	stateNoServer
	stateLoading
	stateUnknown
	stateNewerMet
	stateDirtyReplicaRead
	stateShrunk
	stateSuspect
	stateAllDown
	stateFlushWhileDown
	stateTooLong
	stateDeep
	stateCollapsed
	stateCleanLost
	stateSlow
	stateKeepsUp
	stateJournalFailed
	stateHalfOpen
	stateTornVolume
	stateWrongVolume
	stateCorrupted
	stateCorruptionDetected
	stateCorruptionUnread
	stateCollected
	stateGap
	stateChecksum
	stateSyncError
	stateDiskFull
	stateJournalCorrupted
	stateForeign
	stateOnlyInJournal
	stateEmptyVolume
	stateLostNoticed
	stateOlderNoticed
	stateLostAdopted
	stateOlderAdopted
	stateGivenUp
	stateReplaced
	stateFenced
	stateServedDuringFault
	stateRelaxed
	stateRelaxedCut
	stateRelaxedBack
	statePowerCut
	stateNoSpace
	stateCheckpoint
	stateSegmentReused
	stateCutInside
	stateCutOpen
	stateTornLog
	stateJournalCut
	stateJournalTorn
	stateJournalReopened
	stateJournalCached
	stateJournalFull
	stateFileCorrupted
	stateReadError
	stateVolumeDamaged
	stateDamagedRefused
	stateDamagedOpened
	stateChunked
	stateCutOff
	stateWithdrawn
	stateLargeValueQueued
	stateJournalDiskFull
	stateListedMany
	stateListedPart
	stateCounted
	stateBatch
	stateJoined
	stateEarlyReply
	stateHot
	stateHead
	stateExpiredReclaimed
	stateLags
	stateTwoCores
	stateTakeover
	stateMemberWiped
	stateMemberRefused
	stateStepDown
	stateSnapshot
	stateMajorityServed
	stateHandedOver
	stateFollowerFull
	stateFilled
	stateIsolated
	stateResized
	stateMoved
	statePageWritten
	statePageLost
	stateStreamed
	stateHistoryCut
	states
)

// StateNames describes each state in a campaign's summary.
var StateNames = [states]string{
	stateHinted:              "a write became owed",
	stateBuffered:            "a write that no server took",
	stateHintReplayed:        "a note was paid by early correction",
	stateLateCorrection:      "a read or the sweep corrected a copy",
	stateDirty:               "a partition was marked dirty",
	stateClean:               "a dirty mark was cleared",
	stateWiped:               "a wiped volume was noticed",
	stateRolledBack:          "a rolled back volume was noticed",
	stateServerDown:          "a server was found away",
	stateBehind:              "a server fell behind",
	stateFlush:               "a database was flushed",
	statePause:               "the router noticed its own pause",
	stateDifference:          "a comparison found a difference",
	stateRefused:             "a server was refused",
	stateVanished:            "a client vanished with calls under way",
	stateKilledUnsynced:      "a server lost what it had not synced",
	stateRouterUnsynced:      "the router lost rows that were not synced",
	stateTornJournal:         "the journal ended in the middle of what was written",
	stateRestartInCorrection: "the router was killed in the middle of early correction",
	stateRepliedAfterHint:    "a write was answered after one of its copies became owed",
	stateBusy:                "BUSY",
	stateNoServer:            "NOSERVER",
	stateLoading:             "LOADING",
	stateUnknown:             "UNKNOWN",
	stateNewerMet:            "a note or repair met a newer write on the copy",
	stateDirtyReplicaRead:    "a copy that is owed everything was asked and had nothing",
	stateShrunk:              "an entry shrank to key and version",
	stateSuspect:             "versions became suspect",
	stateAllDown:             "every server was away",
	stateFlushWhileDown:      "a database was flushed while a server was away",
	stateTooLong:             "an APPEND grew past the largest value",
	stateDeep:                "a pipeline of dozens of calls was under way",
	stateCollapsed:           "entries of a partition collapsed into dirty marks",
	stateCleanLost:           "the only clean copy of a partition went",
	stateSlow:                "a server was found slow",
	stateKeepsUp:             "a slow server kept up again",
	stateJournalFailed:       "the journal failed",
	stateHalfOpen:            "a server went without the router being told",
	stateTornVolume:          "a volume ended in the middle of what was not synced",
	stateWrongVolume:         "a server refused the volume of another",
	stateCorrupted:           "a bit of a stored value flipped",
	stateCorruptionDetected:  "a rotten record was noticed",
	stateCollected:           "a server forgot a delete or an expired record",
	stateCorruptionUnread:    "a corrupt value that no client had read was left to the scrub",
	stateGap:                 "a frame out of sequence closed its link",
	stateChecksum:            "a damaged frame closed its link",
	stateSyncError:           "a failed sync ended a server",
	stateDiskFull:            "a full disk ended a server",
	stateJournalCorrupted:    "a bit of a value in the journal flipped",
	stateForeign:             "a server held a record of another router",
	stateEmptyVolume:         "a router ran on an empty volume by mistake",
	stateOnlyInJournal:       "a record went with the journal, which alone had it",
	stateLostNoticed:         "a router on an empty volume served nobody",
	stateOlderNoticed:        "a router on an older copy of its journal served nobody",
	stateLostAdopted:         "the servers of a lost journal were adopted",
	stateOlderAdopted:        "the servers of a newer journal were adopted",
	stateGivenUp:             "a server that was lost with a journal was given up",
	stateReplaced:            "another router took the place of one that stood still",
	stateServedDuringFault:   "a key whose servers were well was served while another server suffered",
	stateRelaxed:             "a write was settled by an answer that was not synced",
	stateRelaxedCut:          "a power cut took what a server had answered and not synced",
	stateRelaxedBack:         "a server that lost it was noticed as rolled back",
	stateFenced:              "a router that was replaced was told so by a server",
	statePowerCut:            "the power went in the middle of a sync",
	stateNoSpace:             "a server refused a write for want of room",
	stateCheckpoint:          "a store listed its heads anew",
	stateSegmentReused:       "a store emptied a segment of its log, and used it again",
	stateCutInside:           "the power went in the middle of a store's call",
	stateCutOpen:             "the power went, or the disk failed, while a store was opened",
	stateTornLog:             "any part of what was not synced was there after a loss of power",
	stateJournalCut:          "the power went while a real journal synced, and a part of the steps was there",
	stateJournalTorn:         "a real journal was opened whose log had a torn tail",
	stateJournalReopened:     "a real journal failed and was opened again",
	stateJournalCached:       "and had what only the system's memory had shown",
	stateJournalFull:         "a real journal failed because its disk was full",
	stateFileCorrupted:       "a value in a store's file was damaged",
	stateReadError:           "a store's file could not be read",
	stateVolumeDamaged:       "a file of a volume was damaged, cut off or lost",
	stateDamagedRefused:      "a damaged volume was not opened, and emptied",
	stateDamagedOpened:       "a damaged volume was opened without what was lost",
	stateChunked:             "a large value went in several chunks",
	stateCutOff:              "a link ended in the middle of a large value",
	stateWithdrawn:           "a large value was withdrawn before it left",
	stateLargeValueQueued:    "a large value waited for room",
	stateJournalDiskFull:     "the disk under the journal was full",
	stateListedMany:          "a listing showed more than one key",
	stateListedPart:          "a listing ended before its partition did",
	stateCounted:             "servers counted keys without a listing",
	stateHead:                "a head was told whose value is known",
	stateExpiredReclaimed:    "a full store forgot what had expired",
	stateLags:                "a server was slow that missed no deadline",
	stateTwoCores:            "of three routers two were asked at once",
	stateTakeover:            "another one of three routers led",
	stateMemberWiped:         "one of three routers lost its volume",
	stateMemberRefused:       "one of three routers had an older copy of its volume, and was refused",
	stateStepDown:            "the watchdog made a leader step down",
	stateSnapshot:            "one of three routers was sent a snapshot",
	stateMajorityServed:      "a healthy majority of routers served in time",
	stateHandedOver:          "a leader with a hung or slow disk handed over in time",
	stateFollowerFull:        "a leader learned in time that a disk of the group was full",
	stateFilled:              "a wiped router was filled in time, under writes",
	stateIsolated:            "a router that was cut off noticed it in time",
	stateMoved:               "a history in which places have changed",
	stateResized:             "copies have moved to where an operator wants them",
	stateBatch:               "calls for many keys reached the router at once",
	stateJoined:              "a step over several keys was written with another one",
	stateEarlyReply:          "three routers acknowledged a transaction before its replicas did",
	statePageWritten:         "a page of a collection was written",
	stateStreamed:            "a reply was read from a snapshot",
	statePageLost:            "a command needed a page that a fault had destroyed",
	stateHistoryCut:          "a fault may have undone a write to a collection",
	stateHot:                 "a read was answered without a server",
}

// cover counts that the run has reached state s.
func (e *env) cover(s state) { e.out.Seen[s]++ }

var eventStates = map[step.EventKind]state{
	step.EventHinted: stateHinted, step.EventBuffered: stateBuffered, step.EventEarlyCorrection: stateHintReplayed,
	step.EventLateCorrection: stateLateCorrection, step.EventDirty: stateDirty, step.EventClean: stateClean,
	step.EventServerWiped: stateWiped, step.EventServerRolledBack: stateRolledBack, step.EventServerDown: stateServerDown,
	step.EventServerBehind: stateBehind, step.EventFlush: stateFlush, step.EventPause: statePause,
	step.EventSweepDifference: stateDifference, step.EventServerRefused: stateRefused,
	step.EventCollapsed: stateCollapsed, step.EventCleanLost: stateCleanLost, step.EventServerSlow: stateSlow,
	step.EventServerRecovered: stateKeepsUp, step.EventJournalFailed: stateJournalFailed, step.EventCorruptRecord: stateCorruptionDetected, step.EventCorruptRow: stateCorruptionDetected,
}

func (e *env) coverServersDown(kind step.EventKind) {
	down := 0
	for _, s := range e.w.Servers {
		if !s.Connected() {
			down++
		}
	}
	switch {
	case kind == step.EventFlush && down > 0:
		e.cover(stateFlushWhileDown)
	case kind == step.EventServerDown && down == len(e.w.Servers):
		e.cover(stateAllDown)
	}
}

// onApplied counts the states that a server's response to a write shows.
func (e *env) onApplied(_ placement.Server, f *wire.Frame) {
	switch f.Code {
	case wire.Newer:
		e.cover(stateNewerMet)
	case wire.NoSpace:
		e.cover(stateNoSpace)
	}
	if f.NoSync {
		e.cover(stateRelaxed)
	}
}

// onRecord counts the states that a server's response to a read shows.
func (e *env) onRecord(n placement.Server, f *wire.Frame) {
	if f.Code == wire.StatusNone && e.internals().Contact(n).Dirty {
		e.cover(stateDirtyReplicaRead)
	}
}

// onLinkBroken counts why a network fault closed a link.
func (e *env) onLinkBroken(err error) {
	if strings.Contains(err.Error(), "sequence") {
		e.cover(stateGap)
	} else {
		e.cover(stateChecksum)
	}
}

// onDiskError counts why a disk fault stopped a server.
func (e *env) onDiskError(_ placement.Server, err error) {
	switch text := err.Error(); {
	case errors.Is(err, serverdisk.ErrPower):
		e.cover(statePowerCut)
	case strings.Contains(text, "no space"):
		e.cover(stateDiskFull)
	default:
		e.cover(stateSyncError)
	}
}
