package respserver

import (
	"time"

	"github.com/distributedstorage/ds/internal/transport/spool"
)

// spooledTransaction has the earlier commands of an open transaction for which the request budget has no room. They
// return to the session when the budget admits its EXEC. The connection's lock guards it.
type spooledTransaction struct {
	spoolUser
	queue   *spool.Queue
	lengths []int // of the session's chunks
	loading int   // bytes that the request budget has admitted, while another goroutine reads the queue
}

func (*spooledTransaction) IsDue(time.Duration) bool { return true }

// countTransactionBytesLocked returns the memory of a large open transaction.
func (c *Conn) countTransactionBytesLocked() int {
	held := c.mu.session.TransactionBytes()
	if tx := c.mu.spooledTx; tx != nil {
		return max(held+tx.queue.Usage().Memory, tx.loading)
	}
	return held
}

// spoolTransactionLocked moves a large open transaction to the spool if it has a turn, or would need one to grow.
func (c *Conn) spoolTransactionLocked() {
	s, budget, tx := c.mu.session, &c.server.requests, c.mu.spooledTx
	if s.TransactionBytes() == 0 || tx != nil && tx.loading > 0 || budget.needsNoTurn(&c.account) {
		return
	}
	for _, chunk := range s.TakeChunks() {
		if tx == nil {
			tx = &spooledTransaction{spoolUser: spoolUser{c}}
			tx.queue = c.server.spool.NewQueue(tx)
			c.mu.spooledTx = tx
		}
		tx.add(chunk)
	}
	c.server.spool.Wake()
	c.chargeRequestsLocked()
}

func (tx *spooledTransaction) add(chunk []byte) {
	tx.lengths = append(tx.lengths, len(chunk))
	if len(chunk) < spool.BlockBytes {
		tx.queue.Append(chunk) // which joins short chunks for one write
	} else {
		tx.queue.AppendShared(chunk, nil)
	}
}

// dropSpooledTransactionLocked frees the spool of a transaction's commands.
func (c *Conn) dropSpooledTransactionLocked() {
	if tx := c.mu.spooledTx; tx != nil {
		tx.queue.Close()
		c.mu.spooledTx = nil
	}
}

// inspectSpooledTransactionLocked tells what becomes of the bytes that the spool has yet to write, if there are any.
func (c *Conn) inspectSpooledTransactionLocked() (isMoving, isStuck bool) {
	if c.mu.spooledTx == nil {
		return false, false
	}
	usage := c.mu.spooledTx.queue.Usage()
	isStuck = usage.Memory > 0 && (usage.Refused || c.server.spool.IsFrozen())
	return usage.Memory > 0 && !isStuck, isStuck
}

// planAdmissionLocked returns the move of a session whose EXEC needs memory for its statements. If that is a wait, the
// request budget or the spool wakes the connection later.
func (c *Conn) planAdmissionLocked() move {
	s, tx := c.mu.session, c.mu.spooledTx
	if tx != nil && tx.loading > 0 {
		return moveWait
	}
	total := s.CountBytesToAdmit()
	next := nextInput{awaitsRouter: c.awaitsRepliesLocked(), isExec: true}
	next.arrived = int64(max(1, total-c.countTransactionBytesLocked()))
	_, next.isStuck = c.inspectSpooledTransactionLocked()
	if !c.server.requests.mayRead(&c.account, next) {
		return moveWait
	}
	defer c.chargeRequestsLocked()
	if tx == nil {
		s.Admit(nil)
		return moveResume
	}
	tx.loading = total
	go c.loadTransaction(tx)
	return moveWait
}

func (c *Conn) loadTransaction(tx *spooledTransaction) {
	c.server.cfg.Limits.Heap.MakeRoom(tx.queue.Usage().Disk)
	chunks, err := tx.takeChunks()
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.mu.spooledTx != tx: // the connection has ended
	case err != nil:
		c.close(reasonSpoolFailed)
	default:
		c.mu.session.Admit(chunks)
		c.dropSpooledTransactionLocked()
	}
	c.socket.Wake()
}

func (tx *spooledTransaction) takeChunks() (chunks [][]byte, err error) {
	chunks = make([][]byte, len(tx.lengths))
	for i, length := range tx.lengths {
		chunks[i] = make([]byte, 0, length)
	}
	return chunks, tx.queue.Take(chunks)
}
