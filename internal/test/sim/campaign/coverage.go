package campaign

import (
	"errors"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// state is something rare that a campaign must have reached, or it proves nothing.
type state uint8

const (
	stateOwed state = iota
	stateBuffered
	statePaid
	stateLateCorrection
	stateDirty
	stateClean
	stateWiped
	stateRolledBack
	stateAway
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
	stateAnsweredAfterOwed
	stateBusy
	stateNoServer
	stateLoading
	stateUnknown
	stateNewerMet
	stateWipedAsked
	stateShrunk
	stateSuspect
	stateAllAway
	stateFlushAway
	stateTooLong
	stateDeep
	stateCollapsed
	stateCleanLost
	stateSlow
	stateKeepsUp
	stateJournalFailed
	stateHalfOpen
	stateTornVolume
	stateMixedUp
	stateRotted
	stateRotten
	stateRotUnread
	stateForgotten
	stateGap
	stateChecksum
	stateSyncError
	stateDiskFull
	stateRotJournal
	stateForeign
	stateOnlyInJournal
	stateMistaken
	stateLostNoticed
	stateOlderNoticed
	stateLostAdopted
	stateOlderAdopted
	stateGivenUp
	stateReplaced
	stateFenced
	stateServedAmid
	stateRelaxed
	stateRelaxedCut
	stateRelaxedBack
	statePowerCut
	stateTight
	stateHeadsListed
	stateSegmentReused
	stateCutInside
	stateCutOpen
	stateTornLog
	stateJournalCut
	stateJournalTorn
	stateJournalReopened
	stateJournalCached
	stateJournalFull
	stateRotFile
	stateUnread
	stateSpoiled
	stateSpoiledRefused
	stateSpoiledOpened
	stateChunked
	stateCutOff
	stateWithdrawn
	stateRoomFull
	stateJournalTight
	stateListedMany
	stateListedPart
	stateTogether
	stateJoined
	stateHot
	stateHead
	stateMadeRoom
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
	states
)

// StateNames say what each state is, for the tables of a campaign.
var StateNames = [states]string{
	stateOwed:                "a write became owed",
	stateBuffered:            "a write that no server took",
	statePaid:                "a note was paid by early correction",
	stateLateCorrection:      "a read or the sweep corrected a copy",
	stateDirty:               "a partition was marked dirty",
	stateClean:               "a dirty mark was cleared",
	stateWiped:               "a wiped volume was noticed",
	stateRolledBack:          "a rolled back volume was noticed",
	stateAway:                "a server was found away",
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
	stateAnsweredAfterOwed:   "a write was answered after one of its copies became owed",
	stateBusy:                "BUSY",
	stateNoServer:            "NOSERVER",
	stateLoading:             "LOADING",
	stateUnknown:             "UNKNOWN",
	stateNewerMet:            "a note or repair met a newer write on the copy",
	stateWipedAsked:          "a copy that is owed everything was asked and had nothing",
	stateShrunk:              "an entry shrank to key and version",
	stateSuspect:             "versions became suspect",
	stateAllAway:             "every server was away",
	stateFlushAway:           "a database was flushed while a server was away",
	stateTooLong:             "an APPEND grew past the largest value",
	stateDeep:                "a pipeline of dozens of calls was under way",
	stateCollapsed:           "entries of a partition collapsed into dirty marks",
	stateCleanLost:           "the only clean copy of a partition went",
	stateSlow:                "a server was found slow",
	stateKeepsUp:             "a slow server kept up again",
	stateJournalFailed:       "the journal failed",
	stateHalfOpen:            "a server went without the router being told",
	stateTornVolume:          "a volume ended in the middle of what was not synced",
	stateMixedUp:             "a server refused the volume of another",
	stateRotted:              "a bit of a stored value flipped",
	stateRotten:              "a rotten record was noticed",
	stateForgotten:           "a server forgot a delete or an expired record",
	stateRotUnread:           "a corrupt value that no client had read was left to the scrub",
	stateGap:                 "a frame out of sequence closed its link",
	stateChecksum:            "a damaged frame closed its link",
	stateSyncError:           "a failed sync ended a server",
	stateDiskFull:            "a full disk ended a server",
	stateRotJournal:          "a bit of a value in the journal flipped",
	stateForeign:             "a server held a record of another router",
	stateMistaken:            "a router ran on an empty volume by mistake",
	stateOnlyInJournal:       "a record went with the journal, which alone had it",
	stateLostNoticed:         "a router on an empty volume served nobody",
	stateOlderNoticed:        "a router on an older copy of its journal served nobody",
	stateLostAdopted:         "the servers of a lost journal were adopted",
	stateOlderAdopted:        "the servers of a newer journal were adopted",
	stateGivenUp:             "a server that was lost with a journal was given up",
	stateReplaced:            "another router took the place of one that stood still",
	stateServedAmid:          "a key whose servers were well was served while another server suffered",
	stateRelaxed:             "a write was settled by an answer that was not synced",
	stateRelaxedCut:          "a power cut took what a server had answered and not synced",
	stateRelaxedBack:         "a server that lost it was noticed as rolled back",
	stateFenced:              "a router that was replaced was told so by a server",
	statePowerCut:            "the power went in the middle of a sync",
	stateTight:               "a server refused a write for want of room",
	stateHeadsListed:         "a store listed its heads anew",
	stateSegmentReused:       "a store emptied a segment of its log, and used it again",
	stateCutInside:           "the power went in the middle of a store's call",
	stateCutOpen:             "the power went, or the disk failed, while a store was opened",
	stateTornLog:             "any part of what was not synced was there after a loss of power",
	stateJournalCut:          "the power went while a real journal synced, and a part of the steps was there",
	stateJournalTorn:         "a real journal was opened whose log had a torn tail",
	stateJournalReopened:     "a real journal failed and was opened again",
	stateJournalCached:       "and had what only the system's memory had shown",
	stateJournalFull:         "a real journal failed because its disk was full",
	stateRotFile:             "a value in a store's file was damaged",
	stateUnread:              "a store's file could not be read",
	stateSpoiled:             "a file of a volume was damaged, cut off or lost",
	stateSpoiledRefused:      "a damaged volume was not opened, and emptied",
	stateSpoiledOpened:       "a damaged volume was opened without what was lost",
	stateChunked:             "a large value went in several chunks",
	stateCutOff:              "a link ended in the middle of a large value",
	stateWithdrawn:           "a large value was withdrawn before it left",
	stateRoomFull:            "a large value waited for room",
	stateJournalTight:        "the disk under the journal was full",
	stateListedMany:          "a listing showed more than one key",
	stateListedPart:          "a listing ended before its partition did",
	stateHead:                "a head was told whose value is known",
	stateMadeRoom:            "a full store forgot what had expired",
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
	stateTogether:            "calls for many keys reached the router at once",
	stateJoined:              "a step over several keys was written with another one",
	stateHot:                 "a read was answered without a server",
}

func (r *run) saw(s state) { r.out.Seen[s]++ }

var eventStates = map[step.EventKind]state{
	step.EventOwed: stateOwed, step.EventBuffered: stateBuffered, step.EventEarlyCorrection: statePaid,
	step.EventLateCorrection: stateLateCorrection, step.EventDirty: stateDirty, step.EventClean: stateClean,
	step.EventServerWiped: stateWiped, step.EventServerRolledBack: stateRolledBack, step.EventServerAway: stateAway,
	step.EventServerBehind: stateBehind, step.EventFlush: stateFlush, step.EventPause: statePause,
	step.EventSweepDifference: stateDifference, step.EventServerRefused: stateRefused,
	step.EventCollapsed: stateCollapsed, step.EventCleanLost: stateCleanLost, step.EventServerSlow: stateSlow,
	step.EventServerKeepsUp: stateKeepsUp, step.EventJournalFailed: stateJournalFailed, step.EventRotten: stateRotten, step.EventRottenRow: stateRotten,
}

// event takes what the core tells.
func (r *run) event(ev step.Event) {
	if s, ok := eventStates[ev.Kind]; ok {
		r.saw(s)
	}
	r.joint.spoilt = r.joint.spoilt || ev.Kind == step.EventLost || ev.Kind == step.EventCleanLost
	switch ev.Kind {
	case step.EventServerReady:
		r.sessions[ev.Server]++
		r.alone = 0
		r.sessionBegun(ev.Server)
	case step.EventServerWiped:
		r.alone = 0 // what its volume alone held is buffered again, as far as the journal has it
	case step.EventServerRolledBack:
		r.alone = 0
		r.rolledBack(ev.Server)
	case step.EventAdopted, step.EventNothingToAdopt:
		r.alone = 0 // what an older journal has is buffered again, though it is more than the cap
		r.adopted(ev.Kind)
	case step.EventLost:
		if r.volume.excused[place{ev.DB, ev.Partition}] || ev.DB >= jointDB {
			return
		}
		r.failf("NOLOSS", r.keyIn(place{ev.DB, ev.Partition}), "a record was declared lost, and no fault excuses it")
	case step.EventConverged, step.EventDiverged:
		r.proved(ev.N)
	case step.EventPause:
		r.unsure = r.now()
	case step.EventServerSlow:
		if ev.N > 0 {
			r.saw(stateLags)
		}
	case step.EventOwed:
		r.health.owed++
		r.uncollapsed.began(ev.Partition)
	case step.EventCollapsed:
		r.uncollapsed.began(ev.Partition)
	case step.EventServerAway, step.EventFlush:
		r.awayStates(ev.Kind)
	}
}

func (r *run) awayStates(kind step.EventKind) {
	away := 0
	for _, s := range r.w.Servers {
		if !s.Connected() {
			away++
		}
	}
	switch {
	case kind == step.EventFlush && away > 0:
		r.saw(stateFlushAway)
	case kind == step.EventServerAway && away == len(r.w.Servers):
		r.saw(stateAllAway)
	}
}

// applied sees a server's answer to a write, record its answer to a read.
func (r *run) applied(_ placement.Server, f *wire.Frame) {
	switch f.Code {
	case wire.Newer:
		r.saw(stateNewerMet)
	case wire.NoRoom:
		r.saw(stateTight)
	}
	if f.NoSync {
		r.saw(stateRelaxed)
	}
}

func (r *run) record(n placement.Server, f *wire.Frame) {
	if f.Code == wire.StatusNone && r.inside().Contact(n).Dirty {
		r.saw(stateWipedAsked)
	}
}

// strained sees what the core has come to, and judges what it says is equal.
func (r *run) strained() {
	v := r.inside().Vitals()
	r.proved(v.ProvedAt)
	for _, is := range [...]struct {
		so bool
		state
	}{{v.Shrunk > 0, stateShrunk}, {v.Suspects, stateSuspect}, {v.Queued > 0, stateRoomFull}, {v.Joined > 0, stateJoined}, {v.Hot > 0, stateHot}} {
		if is.so {
			r.saw(is.state)
		}
	}
}

// noteAnswer sees the answer of a call.
func (r *run) noteAnswer(c *oracle.Call) {
	if c.Text == command.ErrTooLong {
		r.saw(stateTooLong)
	}
}

// broken sees why the network's doing closed a link, diskError why a disk's ended a server.
func (r *run) broken(err error) {
	if strings.Contains(err.Error(), "sequence") {
		r.saw(stateGap)
	} else {
		r.saw(stateChecksum)
	}
}

func (r *run) diskError(_ placement.Server, err error) {
	switch text := err.Error(); {
	case errors.Is(err, serverdisk.ErrPower):
		r.saw(statePowerCut)
	case strings.Contains(text, "no space"):
		r.saw(stateDiskFull)
	default:
		r.saw(stateSyncError)
	}
}
