package respserver

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command/acl"
)

// deletePlainPassword deletes the row in which releases up to 0.7.0 have stored CONFIG SET requirepass. If the start
// has applied that row, it first stores the users, which may lack the hash.
func (s *Server) deletePlainPassword() {
	if !slices.ContainsFunc(s.cfg.Changed, func(c Change) bool { return c.Name == passwordSetting }) {
		return
	}
	if s.Settings().Password != s.cfg.Settings.Password {
		s.users.withUsers(func(us *acl.Users) { us.Changes++ })
	}
	s.store.deleteRow(passwordSetting)
}
