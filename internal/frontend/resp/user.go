package resp

import "github.com/distributedstorage/ds/internal/command/acl"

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

// What a user is told who lacks a right, worded as in Redis.
var (
	denials = [...]string{
		acl.DeniedKey:     "NOPERM this user has no permissions to access one of the keys used as arguments",
		acl.DeniedChannel: "NOPERM this user has no permissions to access one of the channels used as arguments",
	}
	denialsAtExec = [...]string{
		acl.DeniedCommand: "no permission to execute the command or subcommand",
		acl.DeniedKey:     "no permission to touch the specified keys",
		acl.DeniedChannel: "no permission to access one of the channels used as arguments",
	}
)

func denialText(why acl.Reason, c *commandSpec) string {
	if why == acl.DeniedCommand {
		return "NOPERM this user has no permissions to run the '" + c.name + "' command"
	}
	return denials[why]
}

// resetToDefault makes the client the user default, as it is at its beginning. It is let in if that needs no
// password.
func (a *authenticator) resetToDefault() {
	a.host.Users(func(us *acl.Users) {
		u := us.Find(acl.Default)
		a.client.User, a.client.user, a.client.authenticated = u.Name, u.Limited(), u.On && u.NoPass
	})
}

// authenticate makes the client another user.
func (a *authenticator) authenticate(c *call, name, password []byte) bool {
	var u *acl.User
	a.host.Users(func(us *acl.Users) { u = us.Authenticate(string(name), string(password)) })
	if u == nil {
		a.logDenial(acl.DeniedAuth, string(c.argv[0]), string(name), a.logContext())
		a.host.Suspect(c.client.id, WrongPassword)
		return false
	}
	c.client.User, c.client.user, c.client.authenticated = u.Name, u.Limited(), true
	return true
}

// reloadUser looks up what the user may do by now. The connection of one who is gone is closed.
func (a *authenticator) reloadUser() {
	a.host.Users(func(us *acl.Users) {
		if u := us.Find(a.client.User); u != nil {
			a.client.user = u.Limited()
		} else {
			a.client.quitting = true
		}
	})
}

// authorize compares a command with the rights of the user, who is not nil, and notes what he lacks.
func (a *authenticator) authorize(c *commandSpec, argv [][]byte) acl.Reason {
	why, object := a.client.user.Check(c.name, &c.About, argv)
	if why != acl.Allowed {
		a.logDenial(why, object, a.client.User, a.logContext())
	}
	return why
}

// logContext is where a command stands, in the words of ACL LOG.
func (a *authenticator) logContext() string {
	if a.tx.open {
		return "multi"
	}
	return "toplevel"
}

func (a *authenticator) logDenial(why acl.Reason, object, user, context string) {
	self := Client{ID: a.client.id, Addr: a.host.Addr(a.client.id)}
	a.clients.describeSelf(&self)
	line := self.appendLine(nil)
	d := acl.Denial{Reason: why, Object: object, User: user, Context: context, Client: string(line[:len(line)-1]), At: a.host.Now()}
	a.host.Users(func(us *acl.Users) { us.Log.Add(d) })
}

func (a *authenticator) findUser(name []byte) (u *acl.User) {
	a.host.Users(func(us *acl.Users) { u = us.Find(string(name)) })
	return u
}
