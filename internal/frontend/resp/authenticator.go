package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
)

// authenticator logs a session in as an ACL user, checks commands against that user's permissions, and
// records denials in the ACL log.
type authenticator struct {
	host interface {
		Clock
		ClientHost
		UserHost
	}
	client  *clientState
	clients *clientDirectory
	tx      *transaction
}

// Error texts for a missing permission, worded as in Redis.
var (
	denialTexts = [...]string{
		acl.DeniedKey:     "NOPERM this user has no permissions to access one of the keys used as arguments",
		acl.DeniedChannel: "NOPERM this user has no permissions to access one of the channels used as arguments",
	}
	execDenialTexts = [...]string{
		acl.DeniedCommand: "no permission to execute the command or subcommand",
		acl.DeniedKey:     "no permission to touch the specified keys",
		acl.DeniedChannel: "no permission to access one of the channels used as arguments",
	}
)

func denialText(reason acl.Reason, c *commandSpec) string {
	if reason == acl.DeniedCommand {
		return "NOPERM this user has no permissions to run the '" + c.name + "' command"
	}
	return denialTexts[reason]
}

// resetToDefault switches the client to the default user, as on a new connection. The client counts as
// authenticated if that user is enabled and needs no password.
func (a *authenticator) resetToDefault() {
	a.host.WithUsers(func(us *acl.Users) {
		u := us.Find(acl.Default)
		a.client.User, a.client.user, a.client.authenticated = u.Name, u.IfRestricted(), u.On && u.NoPass
	})
}

// authenticate logs the client in as the named user, and reports whether it succeeded. A failure is logged
// and reported to the host.
func (a *authenticator) authenticate(c *call, name, password []byte) bool {
	var u *acl.User
	a.host.WithUsers(func(us *acl.Users) { u = us.Authenticate(string(name), string(password)) })
	if u == nil {
		a.logDenial(acl.DeniedAuth, string(c.argv[0]), string(name), a.logContext())
		a.host.ReportSuspicious(c.client.id, WrongPassword)
		return false
	}
	c.client.User, c.client.user, c.client.authenticated = u.Name, u.IfRestricted(), true
	c.client.gainedAccess = true
	return true
}

// reloadUser fetches the user's current permissions. If the user was deleted, the connection closes.
func (a *authenticator) reloadUser() {
	a.host.WithUsers(func(us *acl.Users) {
		if u := us.Find(a.client.User); u != nil {
			a.client.user = u.IfRestricted()
		} else {
			a.client.quitting = true
		}
	})
}

// admit is Rules.Admit, and logs a missing permission.
func (a *authenticator) admit(rules *command.Rules, c *commandSpec, argv [][]byte) command.Refusal {
	r := rules.Admit(c.Row, argv)
	if r.Reason == command.NoPermission {
		a.logDenial(r.Denied, r.Text, a.client.User, a.logContext())
	}
	return r
}

// logContext returns the "context" field of an ACL LOG entry for the current command.
func (a *authenticator) logContext() string {
	if a.tx.open {
		return "multi"
	}
	return "toplevel"
}

func (a *authenticator) logDenial(reason acl.Reason, object, user, context string) {
	self := Client{ID: a.client.id, Addr: a.host.Addr(a.client.id)}
	a.clients.describeSelf(&self)
	line := self.appendLine(nil)
	d := acl.Denial{Reason: reason, Object: object, User: user, Context: context, Client: string(line[:len(line)-1]), At: a.host.Now()}
	a.host.WithUsers(func(us *acl.Users) { us.Log.Add(d) })
}

// findUser returns the named user, or nil.
func (a *authenticator) findUser(name []byte) (u *acl.User) {
	a.host.WithUsers(func(us *acl.Users) { u = us.Find(string(name)) })
	return u
}
