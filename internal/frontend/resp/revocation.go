package resp

import (
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// A command is checked once, when it starts. But a blocking command, a subscription and MONITOR give access for
// an unlimited time. So a change of users closes the clients that have lost the permission for such access.
//
// The session that changes the users sees only the state that the others have published, and one of them may be in
// the middle of a batch. That session publishes first and then looks for a change, so at least one of the two
// notices the other.

// disconnectRevoked closes the connections that have lost their access. The other clients get their new
// permissions with their next batch of commands; this client gets them at once.
func (h *aclHandler) disconnectRevoked() {
	h.clients.kill(&clientFilter{predicate: h.isRevoked})
	h.auth.reloadUser()
}

// RecheckAccess kills the client if its latest batch has gained access that a concurrent change of users has
// revoked. Call it after Feed or Resume, once Host.Clients shows the new State, and before the requests reach the
// core or the output is sent.
func (s *Session) RecheckAccess() {
	if s.client.gainedAccess {
		s.client.gainedAccess = false
		s.dispatcher.handlers.acl.recheckAccess()
	}
}

func (h *aclHandler) recheckAccess() {
	before := h.checkedChanges
	h.host.WithUsers(func(us *acl.Users) { h.checkedChanges = us.Changes })
	if h.checkedChanges == before {
		return
	}
	self := Client{ID: h.clients.client.id}
	h.clients.describeSelf(&self)
	if h.isRevoked(&self) {
		h.clients.host.Kill(self.ID)
	}
}

// isRevoked reports whether the user of c is deleted, or is not permitted the access that c has.
func (h *aclHandler) isRevoked(c *Client) bool {
	switch u := h.auth.findUser([]byte(c.User)); {
	case u == nil:
		return true
	case u.IfRestricted() == nil:
		return false
	case c.Blocking != nil && !mayRun(u, c.Blocking.cmd, c.Blocking.argv):
		return true
	case c.Subscriptions.Monitoring && !mayRun(u, named("monitor"), [][]byte{[]byte("monitor")}):
		return true
	default:
		return !h.maySubscribe(u, c)
	}
}

func mayRun(u *acl.User, cmd *commandSpec, argv [][]byte) bool {
	reason, _ := u.Check(cmd.Row, argv)
	return reason == acl.Allowed
}

// maySubscribe reports whether u is permitted all of the subscriptions of c.
func (h *aclHandler) maySubscribe(u *acl.User, c *Client) (permitted bool) {
	permitted = true
	h.host.WithBroker(func(b *pubsub.Broker) {
		for _, k := range []pubsub.Kind{pubsub.Channel, pubsub.Pattern, pubsub.Shard} {
			for _, name := range b.SubscriptionNames(c.ID, k) {
				permitted = permitted && u.AllowsChannel(name, k == pubsub.Pattern)
			}
		}
	})
	return permitted
}
