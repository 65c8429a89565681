package campaign

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// scriptChecker kills scripts, and checks that the limits of scripts and transactions refuse a request only
// for a valid reason. The workload's oracle checks that such a request has no effect.
type scriptChecker struct {
	*env
	requests []*trackedRequest // those without a reply
	kills    map[uint64]bool   // by tag: whether the kill must find a script
}

// trackedRequest is a request of the collection workload.
type trackedRequest struct {
	tag         uint64
	router      *sim.Router
	incarnation int
	sentAt      int64              // in milliseconds
	kind        command.ScriptKind // command.Builtin without a client's script
	programs    []*program
	bytes       int64 // the most memory that it can need

	// What has happened at its core since it was sent.
	killed    bool                       // a kill for its kind was sent
	sawBusy   [command.Function + 1]bool // another script of that kind was older than the threshold
	peakBytes int64                      // the highest sum of bytes of all requests
}

// maxCommandBytes bounds the memory for the keys, values and replies of any request.
const maxCommandBytes = 512 << 10

// track records a request that is about to be sent.
func (sc *scriptChecker) track(rt *sim.Router, in *step.Input) {
	commandBytes := int64(scaleIf(sc.p.FullSizes, maxCommandBytes, txnScale))
	r := &trackedRequest{tag: in.Tag, router: rt, incarnation: rt.Incarnation(), sentAt: sc.now(), bytes: commandBytes}
	for i := range in.Statements {
		script := in.Statements[i].Script
		if script != nil {
			r.kind = max(r.kind, script.Kind())
		}
		if p, ok := script.(*program); ok {
			r.programs, r.bytes = append(r.programs, p), max(r.bytes, commandBytes+p.peakBytes())
		}
	}
	sc.requests = append(sc.requests, r)
	sc.observe()
}

// observe forgets the requests whose core has ended, and records what the others may be waiting for.
func (sc *scriptChecker) observe() {
	sc.requests = slices.DeleteFunc(sc.requests, func(r *trackedRequest) bool { return r.router.Incarnation() != r.incarnation })
	for _, r := range sc.requests {
		sum := int64(0)
		for _, other := range sc.requests {
			if other.router != r.router {
				continue
			}
			if sum += other.bytes; other != r && sc.p.BusyMillis > 0 && sc.now()-other.sentAt >= sc.p.BusyMillis {
				r.sawBusy[other.kind] = true
			}
		}
		r.peakBytes = max(r.peakBytes, sum)
	}
}

func (r *trackedRequest) spins() bool {
	return slices.ContainsFunc(r.programs, func(p *program) bool { return p.spinning })
}

// sendKill sends SCRIPT KILL or FUNCTION KILL.
func (sc *scriptChecker) sendKill(rt *sim.Router, kind command.ScriptKind) {
	sc.tag++
	sc.kills[sc.tag] = false
	for _, r := range sc.requests {
		if r.router == rt && r.kind == kind {
			r.killed, sc.kills[sc.tag] = true, sc.kills[sc.tag] || r.spins()
		}
	}
	sc.tracef("kill the scripts of kind %d", kind)
	in := step.Input{Kind: step.InRequest, Op: step.OpKill, Conn: firstCollectionConn - 1, Tag: sc.tag, Args: command.Args{N: int64(kind)}}
	sc.w.As(rt, func() { rt.Request(in) })
}

// killEndless sends a kill if a script is in an endless loop. A script that merely waits must end by itself.
func (sc *scriptChecker) killEndless() {
	if at := slices.IndexFunc(sc.requests, func(r *trackedRequest) bool {
		return r.spins() && r.router.Accepts() && r.router != sc.w.Paused
	}); at >= 0 {
		sc.sendKill(sc.requests[at].router, sc.requests[at].kind)
	}
}

// scriptRefusal returns the state that a reply shows if a kill or a limit has refused its request.
func scriptRefusal(rp *step.Reply) (s state, refused bool) {
	says := func(text string) bool { return rp.Code == command.Error && strings.Contains(rp.Text, text) }
	switch {
	case rp.Fault == fault.ScriptBusy || rp.Fault == fault.FunctionBusy:
		return stateScriptBusy, true
	case rp.Fault == fault.NoTxnMemory:
		return stateNoTxnMemory, true
	case says("killed by user"):
		return stateScriptKilled, true
	case says("--script-time"):
		return stateScriptTimedOut, true
	}
	return stateOverBudget, says("--transaction-budget")
}

func isScriptRefusal(rp *step.Reply) bool {
	_, refused := scriptRefusal(rp)
	return refused
}

// handleReply checks any reply, and reports whether it is that of a kill.
func (sc *scriptChecker) handleReply(rp *step.Reply) bool {
	mustFind, isKill := sc.kills[rp.Tag]
	if delete(sc.kills, rp.Tag); mustFind && rp.Code == command.Int && rp.N == 0 {
		sc.failf("LIVE", "", "a kill has not found the script that is in an endless loop")
	}
	if at := slices.IndexFunc(sc.requests, func(r *trackedRequest) bool { return r.tag == rp.Tag }); at >= 0 {
		r := sc.requests[at]
		sc.observe()
		sc.requests = slices.DeleteFunc(sc.requests, func(other *trackedRequest) bool { return other == r })
		if s, refused := scriptRefusal(rp); refused {
			if s == stateScriptBusy {
				sc.countExcuse(excusedBusyScript)
			}
			if sc.cover(s); !sc.hasReason(r, s, rp.Fault) {
				sc.failf("LIVE", "", "%s without a valid reason, after %d ms", StateNames[s], sc.now()-r.sentAt)
			}
		}
	}
	return isKill
}

func (sc *scriptChecker) hasReason(r *trackedRequest, refusal state, k fault.Kind) bool {
	switch cfg := &sc.p.Config; refusal {
	case stateScriptBusy:
		return k == fault.ScriptBusy && r.sawBusy[command.Eval] || k == fault.FunctionBusy && r.sawBusy[command.Function]
	case stateScriptKilled:
		return r.killed
	case stateScriptTimedOut:
		return r.kind != command.Builtin && cfg.ScriptMillis > 0 && sc.now()-r.sentAt >= cfg.ScriptMillis
	case stateNoTxnMemory:
		return r.peakBytes > r.bytes && r.peakBytes+r.peakBytes/16 > cfg.TxnBytes // grants are rounded up
	default:
		return r.bytes > cfg.TxnBytes
	}
}

// checkReleased checks that an idle core has no script, and its whole budget.
func (sc *scriptChecker) checkReleased() {
	if v := sc.internals().Vitals(); v.TxnBytes != 0 || v.LongScripts != 0 {
		sc.failf("BOUNDED", "", "an idle router has %d long scripts, and %d bytes of transactions", v.LongScripts, v.TxnBytes)
	}
}
