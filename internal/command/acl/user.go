package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strings"
)

// User is who a client is, and what he may do. Nobody changes one: a change makes another.
type User struct {
	Name      string
	On        bool
	NoPass    bool        // any password will do
	Passwords []string    // SHA-256, in hexadecimal
	Selectors []*Selector // one that allows a command suffices; the first has the rules outside of parentheses

	free bool   // he may do everything
	line string // the result of String
}

// What can be wrong with a rule, worded as in Redis.
const (
	errSyntax      = "Syntax error"
	errUnknown     = "Unknown command or category name in ACL"
	errAllKeys     = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns"
	errAllChannels = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels"
	errNoPassword  = "The password you are trying to remove from the user does not exist"
	errHash        = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
)

// Limited is the user, or nil if he may do everything: then nothing needs to be compared.
func (u *User) Limited() *User {
	if u.free {
		return nil
	}
	return u
}

// Flags are those of ACL GETUSER.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.On {
		flags[0] = "on"
	}
	if u.NoPass {
		flags = append(flags, "nopass")
	}
	return flags
}

// String has the user as a line of the file, and of ACL LIST.
func (u *User) String() string { return u.line }

// equal reports whether both users have the same credentials and permissions.
func (u *User) equal(o *User) bool {
	return u.On == o.On && u.NoPass == o.NoPass && slices.Equal(u.Passwords, o.Passwords) &&
		slices.EqualFunc(u.Selectors, o.Selectors, (*Selector).equal)
}

func (u *User) format() string {
	words := append([]string{"user", u.Name}, u.Flags()...)
	for _, hash := range u.Passwords {
		words = append(words, "#"+hash)
	}
	words = append(words, u.Selectors[0].String())
	for _, s := range u.Selectors[1:] {
		words = append(words, "("+s.String()+")")
	}
	return strings.Join(words, " ")
}

// admits reports whether the password is his. It takes the same time for every wrong one.
func (u *User) admits(password string) bool {
	hash, right := hashed(password), 0
	for _, p := range u.Passwords {
		right |= subtle.ConstantTimeCompare([]byte(p), []byte(hash))
	}
	return u.On && (u.NoPass || right == 1)
}

func hashed(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// with is the user after some rules. text says what is wrong with one of them, at names it.
func (u *User) with(rules []string, allChannels bool) (changed *User, at, text string) {
	rules, at = merged(rules)
	if at != "" {
		return nil, at, ""
	}
	c := &User{Name: u.Name, On: u.On, NoPass: u.NoPass, Passwords: slices.Clone(u.Passwords)}
	for _, s := range u.Selectors {
		c.Selectors = append(c.Selectors, s.clone())
	}
	for _, rule := range rules {
		if text := c.set(rule, allChannels); text != "" {
			return nil, rule, text
		}
	}
	s := c.Selectors[0]
	c.free = s.allCommands() && s.allKeys() && s.allChannels()
	c.line = c.format()
	return c, "", ""
}

// merged puts rules in parentheses together that came as several words. open is the parenthesis that nobody
// has closed, or "".
func merged(words []string) (rules []string, open string) {
	for _, w := range words {
		switch {
		case open != "":
			rules[len(rules)-1] += " " + w
			if strings.HasSuffix(w, ")") {
				open = ""
			}
		default:
			rules = append(rules, w)
			if strings.HasPrefix(w, "(") && !strings.HasSuffix(w, ")") {
				open = w
			}
		}
	}
	return rules, open
}

// set applies a rule, and returns what is wrong with it, or "".
func (u *User) set(rule string, allChannels bool) string {
	if rule == "" {
		return ""
	}
	switch strings.ToLower(rule) {
	case "on", "off":
		u.On = len(rule) == len("on")
	case "sanitize-payload", "skip-sanitize-payload": // they are about RESTORE, which is not here
	case "nopass", "resetpass":
		u.NoPass, u.Passwords = len(rule) == len("nopass"), nil
	case "clearselectors":
		u.Selectors = u.Selectors[:1]
	case "reset":
		u.On, u.NoPass, u.Passwords, u.Selectors = false, false, nil, []*Selector{newSelector(allChannels)}
	default:
		switch {
		case strings.Contains("><#!", rule[:1]):
			return u.setPassword(rule[0], rule[1:])
		case rule[0] == '(' && strings.HasSuffix(rule, ")"):
			return u.addSelector(rule[1:len(rule)-1], allChannels)
		}
		return u.Selectors[0].set(rule)
	}
	return ""
}

func (u *User) setPassword(sign byte, hash string) string {
	if sign == '>' || sign == '<' {
		hash = hashed(hash)
	} else if _, err := hex.DecodeString(hash); err != nil || len(hash) != 2*sha256.Size || hash != strings.ToLower(hash) {
		return errHash
	}
	at := slices.Index(u.Passwords, hash)
	switch {
	case sign == '>' || sign == '#':
		if u.NoPass = false; at < 0 {
			u.Passwords = append(u.Passwords, hash)
		}
	case at < 0:
		return errNoPassword
	default:
		u.Passwords = slices.Delete(u.Passwords, at, at+1)
	}
	return ""
}

func (u *User) addSelector(rules string, allChannels bool) string {
	s := newSelector(allChannels)
	for _, rule := range splitRules(rules) {
		if text := s.set(rule); text != "" {
			return text
		}
	}
	u.Selectors = append(u.Selectors, s)
	return ""
}
