package children

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

const (
	// The pause before a failed indexer is restarted doubles between these limits.
	minIndexerPause, maxIndexerPause = 250 * time.Millisecond, 16 * time.Second
	// An indexer that misses this many reports takes no commands until its next one, or is replaced. Counting the
	// router's own ticks excuses a pause of the whole machine.
	silentIndexerTicks, hungIndexerTicks = 15, 60
)

var errIndexerSilent = errors.New("it has stopped reporting its status")

// supervise runs one process after another, until none is needed.
func (x *Indexer) supervise() {
	for pause := minIndexerPause; ; pause = min(2*pause, maxIndexerPause) {
		began := time.Now()
		err := x.runProcess()
		if time.Since(began) > maxIndexerPause {
			pause = minIndexerPause
		}
		if err != nil {
			x.recordFailure(err)
			select {
			case <-time.After(pause):
			case <-x.stopping.Done():
			}
		}
		if !x.continueSupervising() {
			return
		}
	}
}

func (x *Indexer) recordFailure(err error) {
	x.log.Error("the indexer has failed, and will be restarted", zap.Error(err))
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.failures = append(x.pruneFailuresLocked(), time.Now())
	x.setPhaseLocked(IndexerFailed, err.Error())
}

// continueSupervising reports whether another process must start.
func (x *Indexer) continueSupervising() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.isNeededLocked() {
		x.setPhaseLocked(IndexerNotNeeded, "")
		x.setSupervisingLocked(false)
		return false
	}
	if x.mu.state.Phase == IndexerFailed {
		x.mu.state.Restarts++
	}
	x.setPhaseLocked(IndexerStarting, x.mu.state.Cause)
	return true
}

func (x *Indexer) setPhase(phase IndexerPhase, cause string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.setPhaseLocked(phase, cause)
}

// runProcess returns once a process has exited. The error is nil if it was not needed any more.
func (x *Indexer) runProcess() error {
	x.mu.Lock()
	serve := x.mu.serve
	x.mu.Unlock()
	process, err := x.launch(serve)
	if err != nil {
		return err
	}
	run := &indexerRun{
		Indexer: x, process: process, link: indexerlink.NewParent(process.conn),
		reports: make(chan indexerlink.Status, 1), linkEnded: make(chan struct{}),
	}
	run.link.OnHold = x.holds.request
	go run.readLink()
	err = run.watch()
	_ = run.link.Close()
	<-run.linkEnded
	return err
}

// indexerRun is the supervision of one process.
type indexerRun struct {
	*Indexer
	process   *indexerProcess
	link      *indexerlink.Parent
	reports   chan indexerlink.Status // has the latest one
	linkEnded chan struct{}
	linkErr   error // set before linkEnded is closed
}

func (r *indexerRun) readLink() {
	defer close(r.linkEnded)
	defer r.holds.request(nil)
	r.linkErr = r.link.Serve(func(s indexerlink.Status) {
		select {
		case <-r.reports:
		default:
		}
		r.reports <- s
	})
}

// watch returns once the process has exited.
func (r *indexerRun) watch() error {
	ticker := time.NewTicker(indexerlink.StatusInterval)
	defer ticker.Stop()
	for missed := 0; ; {
		select {
		case report := <-r.reports:
			missed = 0
			r.recordReport(report)
		case <-ticker.C:
			missed++
			if missed == silentIndexerTicks {
				r.setPhase(IndexerFailed, errIndexerSilent.Error())
			}
			if missed == hungIndexerTicks {
				r.process.kill()
				<-r.process.exited
				return errIndexerSilent
			}
			if r.withdrawIfIdle() {
				r.dismissProcess()
				return nil
			}
		case <-r.linkEnded:
			return r.explainFailure()
		case <-r.stopping.Done():
			r.setPhase(IndexerNotNeeded, "")
			r.dismissProcess()
			return nil
		}
	}
}

func (r *indexerRun) recordReport(report indexerlink.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.link == nil {
		r.setPhaseLocked(IndexerRunning, "")
		r.mu.link = r.link
	}
	r.mu.state.Report = report
	if report.Known {
		r.recordIndexesLocked(len(report.Indexes) > 0)
	}
}

// withdrawIfIdle reports whether the process is not needed. It then gets no more commands.
func (r *indexerRun) withdrawIfIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	isIdle := !r.isNeededLocked()
	if isIdle {
		r.setPhaseLocked(IndexerNotNeeded, "")
	}
	return isIdle
}

// dismissProcess lets the process save its rows, and waits for its exit.
func (r *indexerRun) dismissProcess() {
	if !r.endProcess() {
		r.log.Warn("the indexer was killed before it had saved its rows: its next start reads more documents")
	}
}

// endProcess asks the process to exit, and kills it if that takes too long. It reports whether it has exited by itself.
func (r *indexerRun) endProcess() bool {
	r.process.stop()
	select {
	case <-r.process.exited:
		return true
	case <-time.After(indexerStopTimeout):
	case <-r.killed.Done():
	}
	r.process.kill()
	<-r.process.exited
	return false
}

// explainFailure ends a process whose link has failed. Usually it has exited, and has the better explanation.
func (r *indexerRun) explainFailure() error {
	linkErr := fmt.Errorf("its link to the router has ended: %w", r.linkErr)
	r.setPhase(IndexerFailed, linkErr.Error())
	if !r.endProcess() {
		return linkErr
	}
	return cmp.Or(r.process.exitErr, linkErr)
}
