package respserver

import "testing"

func TestEveryMove(t *testing.T) {
	var f facts
	all := []*bool{
		&f.aborted, &f.hungUp, &f.inputEnded, &f.quitting, &f.closing, &f.sent, &f.full, &f.runnable, &f.multiRound,
		&f.awaitsOthers, &f.streaming, &f.wantsOutput, &f.behind, &f.farBehind, &f.holdsLittle, &f.mayBuffer, &f.maySpool,
		&f.awaitsAdmission,
	}
	for bits := range 1 << len(all) {
		for i, fact := range all {
			*fact = bits>>i&1 == 1
		}
		m, taken := f.next(), f.nextWithInput()
		check := func(rule string, broken bool) {
			if broken {
				t.Fatalf("%s: moves %d and %d for %+v", rule, m, taken, f)
			}
		}
		reads := m == moveFeed || m == moveBuffer || m == moveSpool || m == moveDiscard
		idles := reads || m == moveWait || m == moveAwaitHangUp
		runsNoMore := f.aborted || f.quitting || f.closing
		check("a killed connection does nothing more", f.aborted && (m != moveEnd || taken != moveDiscard))
		check("a full session is not fed", f.full && (m == moveFeed || taken == moveFeed))
		check("input that could run is not dropped", (m == moveDiscard || taken == moveDiscard) && !runsNoMore && !f.inputEnded)
		check("input that can't run is not kept", (m == moveBuffer || m == moveSpool || taken == moveBuffer) && runsNoMore)
		check("unchanged facts lead to the planned move", (m == moveFeed || m == moveBuffer) && taken != m && !f.multiRound)
		check("an ended input is not watched", (reads || m == moveAwaitHangUp) && f.inputEnded)
		check("a hang-up is awaited once", m == moveAwaitHangUp && f.hungUp)
		check("no reply is cut off", m == moveEnd && !f.aborted && !(f.closing && f.sent))
		check("buffering is bounded", m == moveBuffer && !f.holdsLittle && !f.mayBuffer)
		check("spooling is bounded", m == moveSpool && !f.maySpool)
		check("a client that must send before it reads can do so", idles && !reads && f.behind && f.farBehind && f.maySpool && !f.inputEnded && !f.multiRound)
		check("only unread replies delay ready work", idles && f.runnable && !f.closing && !f.behind && !f.streaming)
		check("no turn begins behind a reply that waits for its client", m == moveAdmit && (f.streaming || f.behind && f.farBehind && !f.multiRound))
		check("only unread replies delay an admission", m == moveAwaitHangUp && f.awaitsAdmission && !f.closing && !f.behind && !f.streaming)
		check("nothing delays a cancellation", idles && f.awaitsOthers && f.runnable && !f.closing)
		check("a wait for others notices the client's end", m == moveWait && f.awaitsOthers && !f.hungUp && !f.inputEnded)
		check("a wait for replies notices the client's end", m == moveWait && f.full && !f.hungUp && !f.inputEnded)
		check("a closing connection leaves no input unread", idles && runsNoMore && !f.inputEnded && m != moveDiscard)
	}
}
