package raftnode

import (
	"time"

	"github.com/distributedstorage/ds/internal/router/raftcore"
)

// freeSpaceInterval is the time between two measurements of the disk's free space.
const freeSpaceInterval = 250 * time.Millisecond

// diskJob is an asynchronous write of the state machine, with the session for each of its snapshots (nil if
// that session has ended).
type diskJob struct {
	*raftcore.Write
	sessions []*session
}

// startWrite queues a write for runDisk. It never blocks: the state machine has at most one write in
// flight.
func (m *Member) startWrite(w *raftcore.Write) {
	job := diskJob{Write: w}
	for _, msg := range w.Snapshots {
		s := m.sessionFor(msg)
		if s != nil {
			s.snapshotsDue.Add(1)
		}
		job.sessions = append(job.sessions, s)
	}
	m.writes <- job
}

// runDisk performs the state machine's writes until TurnOff, or until the journal fails.
func (m *Member) runDisk() {
	if err := m.cfg.Journal.RunWriter(m.serveWrites); err != nil {
		m.cfg.Core.Fail(err)
		m.closeConns() // so that the others need not wait for a timeout
	}
}

func (m *Member) serveWrites(write func(*raftcore.Write) error) error {
	for {
		select {
		case <-m.stop:
			return nil
		case job := <-m.writes:
			began := time.Now()
			if err := write(job.Write); err != nil {
				return err
			}
			if err := m.openSnapshots(job); err != nil {
				return err
			}
			took := uint64(time.Since(began).Microseconds())
			m.stepInput(nil, raftcore.Input{Kind: raftcore.InWritten, N: took, Stored: m.cfg.Journal.StoredIndex()})
		}
	}
}

func (m *Member) openSnapshots(job diskJob) error {
	for i, s := range job.sessions {
		if s == nil {
			continue
		}
		rows, err := m.cfg.Journal.OpenSnapshot()
		if err != nil {
			return err
		}
		m.tasks.Go(func() { s.queueSnapshot(outgoingSnapshot{job.Snapshots[i], rows}) })
	}
	return nil
}

// checkFreeSpace reports the disk's free space to the state machine. Measuring it also maintains the
// journal's ballast.
func (m *Member) checkFreeSpace() {
	m.postInput(nil, raftcore.Input{Kind: raftcore.InFreeBytes, N: uint64(m.cfg.Journal.CheckCapacity())})
}
