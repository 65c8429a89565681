package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A large transaction locks, reads and writes only a window of its keys at a time.
// Otherwise it would overflow the servers' lanes and miss their deadlines, and other clients would queue
// behind it.

// bytesPerRequest is how many bytes of a value count as one more request. Those that are copied to a lane count
// copyWeight times, because no budget has that copy.
const bytesPerRequest, copyWeight = 8 << 10, 4

// window holds back the requests of one transaction or commit group.
type window struct {
	inFlight int // sum of weights
	backlog  []pacedOp
}

// pacedOp is an operation that has yet to send its requests.
type pacedOp struct {
	o     *Op
	bytes int // that its requests transfer
	send  func(*Txns, *Op)
}

// copiedBytes returns the bytes that p copies to a lane. A read has no value, and a large one is sent from its own
// buffer.
func (p *pacedOp) copiedBytes() int {
	if p.o.Kind != KindPending || p.bytes > wire.LargeValue {
		return 0
	}
	return p.bytes
}

// fitsStep reports whether p may be sent in the current step. No client is served during a step, and the driver reuses
// the buffers only of short ones.
func (c *Work) fitsStep(p pacedOp) bool {
	return p.copiedBytes() == 0 || c.stepCopyBytes < c.Config.MaxStepCopyBytes
}

func (c *Work) countCopy(p pacedOp) { c.stepCopyBytes += p.copiedBytes() }

// renewCopyBudget is called at the end of a step. It reports whether requests may have been held back for the next.
func (c *Work) renewCopyBudget() (hasCopiesLeft bool) {
	hasCopiesLeft = c.stepCopyBytes >= c.Config.MaxStepCopyBytes && len(c.windows) > 0
	c.stepCopyBytes = 0
	return hasCopiesLeft
}

func (c *Work) windowSize() int { return max(2, min(c.Config.MaxTxnWindow, c.Config.LaneOperations/4)) }

// locksGradually reports whether t declares too many keys to join all their queues in one step. It then gets
// them as a script gets undeclared keys, and so must be open.
func (c *Work) locksGradually(t *Txn) bool { return t.declared > 4*c.windowSize() }

// advanceLocking makes the long transactions join more of the queues of their keys.
func (c *Txns) advanceLocking() {
	for i := 0; i < len(c.Work.Long.txns); i++ { // transactions may end or start meanwhile
		if t := c.Work.Long.txns[i]; t.unqueued > 0 && len(t.window.backlog) < c.Work.windowSize() {
			t.beginRequests()
			c.queueForKeys(t)
			c.endRequests(t)
		}
	}
}

// pace calls send, which transfers about this many bytes for o, as soon as the window has room.
func (c *Txns) pace(w *window, o *Op, bytes int, send func(*Txns, *Op)) {
	p := pacedOp{o, bytes, send}
	fitsStep := int(o.KeyIndex) < c.Config.MaxTxnWindow && c.Work.fitsStep(p)
	if len(w.backlog) == 0 && fitsStep && w.inFlight < c.Work.windowSize() {
		c.enterWindow(w, p)
		return
	}
	c.Work.holdBack(w, p)
}

// retryRead holds back the failed read of a transaction while the key's servers are expected to connect,
// and reports whether it did. Its own long step may have made them disconnect.
func (c *Txns) retryRead(o *Op) bool {
	t := o.Txn
	if o.Kind != KindLocked || t == nil || !t.undecided() || !c.admission.AwaitsServers(o.Partition()) {
		return false
	}
	o.leaveWindow()
	o.Gen++
	c.Work.holdBack(&t.window, pacedOp{o, 0, (*Txns).readKey})
	return true
}

func (c *Txns) enterWindow(w *window, p pacedOp) {
	weight := 1 + max(p.bytes, copyWeight*p.copiedBytes())/bytesPerRequest
	w.inFlight += weight
	p.o.window, p.o.weight = w, int32(weight)
	c.Work.countCopy(p)
	p.send(c, p.o)
}

// leaveWindow records that o's requests have ended.
func (o *Op) leaveWindow() {
	if o.window != nil {
		o.window.inFlight -= int(o.weight)
		o.window = nil
	}
}

// advanceWindows sends the requests for which there is room now.
func (c *Txns) advanceWindows() {
	for i := 0; i < len(c.Work.windows); i++ { // sending may add windows
		c.advanceWindow(c.Work.windows[i])
	}
	c.Work.dropIdleWindows()
}

// advanceWindow sends a limited number of requests, because those for a server that is down end at once.
func (c *Txns) advanceWindow(w *window) {
	for sent := 0; len(w.backlog) > 0 && w.inFlight < c.Work.windowSize(); sent++ {
		p := w.backlog[0]
		if up, _ := c.Peers.Up(p.o.Partition()); (up == 0 || !p.o.New) && c.admission.AwaitsServers(p.o.Partition()) {
			return
		}
		if sent == c.Config.MaxTxnWindow || !c.Work.fitsStep(p) {
			c.Time.TickWithin(1)
			return
		}
		w.backlog[0], w.backlog = pacedOp{}, w.backlog[1:] // a stale pointer would keep its chunk of the slab
		if len(w.backlog) == 0 {                           // an empty slice would keep its whole array
			w.backlog = nil
		}
		c.enterWindow(w, p)
	}
}

func (c *Work) holdBack(w *window, p pacedOp) {
	if len(w.backlog) == 0 {
		c.windows = append(c.windows, w)
	}
	p.o.Phase, w.backlog = PhaseWindow, append(w.backlog, p)
}

func (c *Work) dropIdleWindows() {
	c.windows = slices.DeleteFunc(c.windows, func(w *window) bool { return len(w.backlog) == 0 })
}

func (c *Txns) readKey(o *Op) {
	if !o.Txn.active() {
		c.unlockKey(o)
		return
	}
	c.reads.startRead(o)
}

func (c *Txns) fetchKey(o *Op) {
	if !o.Txn.active() {
		c.unlockKey(o)
		return
	}
	c.reads.fetchNow(o)
}

func (c *Txns) writeKey(o *Op) { c.writes.replicate(o, c.AllCopies(o.Partition()), 0) }
