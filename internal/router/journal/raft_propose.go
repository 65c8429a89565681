package journal

import (
	"errors"

	routers "github.com/distributedstorage/ds/internal/router/raftcore"
)

// ErrLeadershipLost is returned for a proposal from a core whose router is no longer the leader.
var ErrLeadershipLost = errors.New("the router is no longer the leader")

// StartReplicated is Start for the leader of a raft group. The committer proposes each batch to the raft
// log, from which every member applies it (see Write). log returns once the batch is applied to this
// volume, or returns ErrLeadershipLost.
func (j *Journal) StartReplicated(log func(step routers.Proposal) error, report func(*Report)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.propose, j.report, j.mu.started = log, report, true
	go j.runCommitter()
}

// StopCommitter stops the committer at the end of a term, and leaves the volume open for the next core.
// Queued work is written first, if the raft log still accepts it.
func (j *Journal) StopCommitter() {
	j.drainCommitter()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.failure != nil || !j.mu.started {
		return
	}
	j.mu.queue, j.mu.spare, j.mu.settings = &group{}, &group{}, nil
	j.mu.started, j.mu.closing, j.done = false, false, make(chan struct{})
}
