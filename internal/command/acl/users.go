package acl

import (
	"maps"
	"slices"
	"strings"
)

// Default is the user of whoever has not said who he is.
const Default = "default"

// Users are those of a store. They are not safe for concurrent use.
type Users struct {
	Log Log
	// AllChannels gives new users all channels: the setting acl-pubsub-default.
	AllChannels bool

	// Changes is how often somebody has changed them.
	Changes int

	byName   map[string]*User
	rejected map[string]Rejected
	password string // that the program was started with, for default
}

// New has the user default, who may do everything. He needs the password, if it is not empty.
func New(password string) *Users {
	us := &Users{Log: Log{most: 128}, password: password}
	us.byName = map[string]*User{Default: us.first()}
	return us
}

// first is the user default if nobody says more about him.
func (us *Users) first() *User {
	access := "nopass"
	if us.password != "" {
		access = ">" + us.password
	}
	u, _, _ := us.fresh(Default).with([]string{"on", access, "~*", "&*", "+@all"}, false)
	return u
}

func (us *Users) fresh(name string) *User {
	u := &User{Name: name, Selectors: []*Selector{newSelector(us.AllChannels)}}
	u.line = u.format()
	return u
}

// Require changes the password of the user default; empty: none is needed. If default was Rejected, a password
// also gives it all permissions again, so that the operator can get back in.
func (us *Users) Require(password string) {
	if _, rejected := us.rejected[Default]; rejected && password != "" {
		delete(us.rejected, Default)
		us.byName[Default] = us.first()
	}
	rules := []string{"resetpass", "nopass"}
	if password != "" {
		rules[1] = ">" + password
	}
	us.byName[Default], _, _ = us.byName[Default].with(rules, us.AllChannels)
	us.Changes++
}

// Limited reports whether there are more users than default, or he may not do everything.
func (us *Users) Limited() bool { return len(us.byName) > 1 || !us.byName[Default].free }

// Open reports whether a client is let in without a password.
func (us *Users) Open() bool { return us.byName[Default].On && us.byName[Default].NoPass }

// Find gives a user, or nil.
func (us *Users) Find(name string) *User { return us.byName[name] }

// All are the users by name.
func (us *Users) All() (list []*User) {
	for _, name := range slices.Sorted(maps.Keys(us.byName)) {
		list = append(list, us.byName[name])
	}
	return list
}

// Authenticate gives the user with this name and password, or nil. Nobody can tell by the time that it takes
// whether there is such a user.
func (us *Users) Authenticate(name, password string) *User {
	u := us.byName[name]
	if u == nil {
		us.byName[Default].admits(password)
		return nil
	}
	if !u.admits(password) {
		return nil
	}
	return u
}

// Set makes a user, or changes him. It returns the error for the client, or "".
func (us *Users) Set(name string, rules []string) string {
	if blank(name) {
		return "ERR Usernames can't contain spaces or null characters"
	}
	u := us.byName[name]
	if u == nil {
		u = us.fresh(name)
	}
	u, rule, fault := u.with(rules, us.AllChannels)
	switch {
	case fault != "":
		return "ERR Error in ACL SETUSER modifier '" + hidden(rule) + "': " + fault
	case rule != "":
		return "ERR Unmatched parenthesis in acl selector starting at '" + hidden(rule) + "'."
	}
	if !us.survivesSave(u) {
		return "ERR The user could not be loaded again after ACL SAVE. Its name must not be empty, an argument " +
			"must have no space, and a pattern that ends with ')' or has a Unicode space may need '?' in its place"
	}
	us.byName[name] = u
	delete(us.rejected, name)
	us.Changes++
	return ""
}

// hidden is a rule without the password that it has.
func hidden(rule string) string {
	if strings.Contains("><#!", rule[:1]) {
		return rule[:1] + "(redacted)"
	}
	return rule
}

// Delete removes a user, if there is one, but not default.
func (us *Users) Delete(name string) bool {
	if _, rejected := us.rejected[name]; us.byName[name] == nil && !rejected || name == Default {
		return false
	}
	delete(us.rejected, name)
	delete(us.byName, name)
	us.Changes++
	return true
}
