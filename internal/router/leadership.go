package router

import (
	"errors"
	"net"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/router/journal"
)

// Lead is what a router has of its group while it leads. It serves from Start to TurnOff, and its
// successor is another Router. After Abandon it answers nobody.
type Lead struct {
	Epoch   uint64
	Journal *journal.Journal // is open, and stays so
	// Commit gives the group's log a step: see journal.StartThrough.
	Commit func(step []byte) error
	// Beat asks the other routers whether this one still leads: see respserver.Config.
	Beat func(yes func())
	// Routers tells of the group, and Yield hands the lead over: see respserver.Config.
	Routers func() []resp.Router
	Yield   func(router int) (why string)
	// Room returns the room on the smallest disk of the group, in bytes.
	Room func() int64
	// They give the connections of servers, of clients, and of those over TLS.
	Servers, Clients, Secured net.Listener
}

// ErrReplaced ends a router that leads when a server has met a later leader.
var ErrReplaced = errors.New("another router leads, as a server knows")

// nextEpoch is that of a new core, which is on the disk.
func (r *Router) nextEpoch(j *journal.Journal) (uint64, error) {
	if r.cfg.Lead != nil {
		return r.cfg.Lead.Epoch, nil
	}
	return j.NextEpoch()
}

// firstNow is the time at which a core begins. Its wall clock is that of the core before it, if that
// ran on another machine.
func (r *Router) firstNow() step.Now {
	now := r.now()
	if r.cfg.Lead != nil {
		if wall := r.cfg.Lead.Journal.Wall(); wall != 0 {
			now.Wall = wall
		}
	}
	return now
}

// loadChanges returns the changes that clients have made with CONFIG SET and ACL on the routers of a group. A
// router must not serve without them, since they may hold its password.
func (r *Router) loadChanges() (list []respserver.Change, _ error) {
	if r.cfg.Lead == nil && !r.cfg.Alone {
		return nil, nil
	}
	r.mu.Lock()
	j := r.mu.journal
	r.mu.Unlock()
	settings, err := j.Settings()
	for name, value := range settings {
		from, to, _ := strings.Cut(value, "\x00")
		list = append(list, respserver.Change{Name: name, From: from, To: to})
	}
	return list, err
}

// keep adds to that.
func (l *Lead) keep(c respserver.Change) { l.Journal.Keep(c.Name, c.From+"\x00"+c.To) }

// who is the routers of the group that are in a state, one bit each.
func (l *Lead) who(state string) (set uint64) {
	for n, r := range l.Routers() {
		if r.State == state {
			set |= 1 << n
		}
	}
	return set
}
