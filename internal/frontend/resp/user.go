package resp

import (
	"github.com/distributedstorage/ds/internal/command/acl"
)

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

// welcome makes the client the user default, as it is at its beginning. It is let in if that needs no
// password.
func (s *Session) welcome() {
	s.host.Users(func(us *acl.Users) {
		u := us.Find(acl.Default)
		s.state.User, s.user, s.trusted = u.Name, u.Limited(), u.On && u.NoPass
	})
}

// authenticate makes the client another user.
func (s *Session) authenticate(name, password []byte) bool {
	var u *acl.User
	s.host.Users(func(us *acl.Users) { u = us.Authenticate(string(name), string(password)) })
	if u == nil {
		s.noteDenial(acl.DeniedAuth, string(s.argv[0]), string(name), s.context())
		s.host.Suspect(s.id, WrongPassword)
		return false
	}
	s.state.User, s.user, s.trusted = u.Name, u.Limited(), true
	return true
}

// reloadACL looks up what the user may do by now. The connection of one who is gone is closed.
func (s *Session) reloadACL() {
	s.host.Users(func(us *acl.Users) {
		if u := us.Find(s.state.User); u != nil {
			s.user = u.Limited()
		} else {
			s.quitting = true
		}
	})
}

// denied compares a command with the rights of the user, who is not nil, and notes what he lacks.
func (s *Session) denied(c *commandSpec, argv [][]byte) acl.Reason {
	why, object := s.user.Check(c.name, &c.About, argv)
	if why != acl.Allowed {
		s.noteDenial(why, object, s.state.User, s.context())
	}
	return why
}

// context is where a command stands, in the words of ACL LOG.
func (s *Session) context() string {
	if s.multi.open {
		return "multi"
	}
	return "toplevel"
}

func (s *Session) noteDenial(why acl.Reason, object, user, context string) {
	self := Client{ID: s.id, Addr: s.host.Addr(s.id)}
	s.self(&self)
	line := self.appendLine(nil)
	d := acl.Denial{Reason: why, Object: object, User: user, Context: context, Client: string(line[:len(line)-1]), At: s.host.Now()}
	s.host.Users(func(us *acl.Users) { us.Log.Add(d) })
}
