package trio

import "errors"

// open reports whether this router was started without a password or users.
func (r *Router) open() bool { return r.cfg.Router.Password == "" && r.cfg.Router.UsersFile == "" }

// refuseProxy returns why this router must not pass its clients to the leader, or nil.
func (r *Router) refuseProxy(leader int) error {
	if r.heard(leader).Open && !r.open() {
		return errors.New("it has no password, and this router has one")
	}
	return nil
}
