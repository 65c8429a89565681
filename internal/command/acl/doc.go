// Package acl owns what users may do: Redis' access control lists.
//
// Where to look:
//
//   - user.go has a user, and the rules that ACL SETUSER takes
//   - selector.go has a set of rules: which commands, keys and channels
//   - check.go compares a command with them
//   - users.go has all users of a store
//   - file.go saves and loads them
//   - absent.go has the commands of Redis that a rule may name although the store lacks them
//   - log.go has what was denied
package acl
