package sentinel

import (
	"time"

	"github.com/distributedstorage/ds/internal/frontend/topology"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// A master is a router's number, or one of these.
const (
	noMaster  = -1
	otherSite = -2 // Config.OtherSite
)

// otherSitePoll is how often a store that is not the primary checks its status. No event reports a change.
const otherSitePoll = 100 * time.Millisecond

// chooseMaster returns the master that the port names, given the leader's number or -1. The channel is closed when
// the other site becomes the primary, or ceases to be it.
func (s *Server) chooseMaster(leader int) (master int, siteChanged <-chan struct{}) {
	isPrimary := s.isPrimary()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case leader >= 0 && isPrimary:
		return leader, s.mu.siteChanged
	case leader >= 0 && s.mu.otherIsPrimary:
		return otherSite, s.mu.siteChanged
	}
	return noMaster, s.mu.siteChanged
}

// masterView is what the port knows at one moment.
type masterView struct {
	leader, master int
	latest         int // the master if there is one, and otherwise the latest leader that was known
	isPrimary      bool
	// One of these is closed when any of the above may have changed.
	leaderChanged, siteChanged <-chan struct{}
}

func (s *Server) watchMaster() (v masterView) {
	v.leader, v.latest, v.leaderChanged = s.watchLeader()
	v.isPrimary = s.isPrimary()
	if v.master, v.siteChanged = s.chooseMaster(v.leader); v.master != noMaster {
		v.latest = v.master
	}
	return v
}

// watchOtherSite keeps otherIsPrimary up to date, until the port is closed.
func (s *Server) watchOtherSite() {
	for {
		_, changed := s.cfg.Leader()
		var poll <-chan time.Time
		if !s.isPrimary() {
			poll = time.After(otherSitePoll)
		}
		s.setOtherIsPrimary(hasPrimaryElsewhere(s.cfg.Standby()))
		select {
		case <-changed:
		case <-poll:
		case <-s.done:
			return
		}
	}
}

func (s *Server) setOtherIsPrimary(isPrimary bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.otherIsPrimary != isPrimary {
		close(s.mu.siteChanged)
		s.mu.otherIsPrimary, s.mu.siteChanged = isPrimary, make(chan struct{})
	}
}

// hasPrimaryElsewhere reports whether another site accepts writes, as far as the archive tells. Between a demotion and
// the promotion none does. A client that went to the standby then would get READONLY and stale values.
func hasPrimaryElsewhere(s *health.Standby) bool {
	return s != nil && s.State != health.StandbyDemoting && s.State != health.StandbyReleased
}

// getNode returns the address of a master.
func (c *client) getNode(master int) topology.Node {
	if master == otherSite {
		return c.otherSite
	}
	return c.nodes[master]
}
