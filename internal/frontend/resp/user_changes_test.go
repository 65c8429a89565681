package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// This file crosses each change of a user with each place where a command waits. The commands under test use the
// key k and the channel c. The commands that make them wait use the key "own".

// rights is the model of a user's permissions.
type rights uint8

const (
	readsKey rights = 1 << iota
	writesKey
	usesChannel
	runsCommand // under test
	runsScripts

	usesKey   = readsKey | writesKey
	allRights = usesKey | usesChannel | runsCommand | runsScripts
)

func (r rights) includes(needed rights) bool { return r&needed == needed }

var initialUsers = []struct {
	name, rules string
	has         rights
}{
	{acl.Default, "~* &* +@all", allRights}, // no session checks for changes yet
	{"worker", "~* &* +@all", allRights},
	{"worker", "~own ~k &c +@all -flushall", allRights},
	{"worker", "~own +@all", runsCommand | runsScripts},
}

const deleteUser = "DELUSER %s"

var userChanges = []struct {
	format          string // of an ACL subcommand
	revokes, grants rights
}{
	{"SETUSER %s resetkeys ~own", usesKey, 0},
	{"SETUSER %s resetkeys ~own %%R~k", usesKey, readsKey},
	{"SETUSER %s resetkeys ~own %%W~k", usesKey, writesKey},
	{"SETUSER %s resetkeys ~own (~k +@all)", 0, usesKey},
	{"SETUSER %s resetchannels", usesChannel, 0},
	{"SETUSER %s -get -set -publish -brpop -xread -monitor", runsCommand, 0},
	{"SETUSER %s -@scripting", runsScripts, 0},
	{"SETUSER %s allkeys allchannels allcommands", 0, allRights},
	{"SETUSER %s off resetpass", 0, 0}, // as in Redis, this only prevents logins
	{"SETUSER %s reset", allRights, 0},
	{deleteUser, allRights, 0},
}

// userHistory is a user and one change of it.
type userHistory struct {
	name, rules, change string
	before, after       rights
}

func (h userHistory) String() string { return fmt.Sprintf("%q after %q", h.change, h.rules) }

func listUserHistories() (list []userHistory) {
	for _, u := range initialUsers {
		for _, c := range userChanges {
			if u.name == acl.Default && c.format == deleteUser {
				continue
			}
			change := "ACL " + fmt.Sprintf(c.format, u.name)
			list = append(list, userHistory{u.name, u.rules, change, u.has, u.has&^c.revokes | c.grants})
		}
	}
	return list
}

// logIn creates the user, and logs the rig's session in.
func (h userHistory) logIn(t *testing.T, r *rig) {
	r.host.clients = []Client{{ID: 1, User: acl.Default}, {ID: 2, User: acl.Default}}
	r.administer(t, "ACL SETUSER "+h.name+" reset on nopass "+h.rules)
	expect(t, r.call("AUTH", h.name, "any"), "+OK\r\n")
	r.s.RecheckAccess()
}

// applyChange changes the user from another session.
func (h userHistory) applyChange(t *testing.T, r *rig) {
	r.publish()
	r.s.RecheckAccess()
	r.administer(t, h.change)
}

// guardedCommand reads k, writes k or publishes to c.
type guardedCommand struct {
	line             string
	toAdmit, toApply rights // the rights that admit the command, and those that the effect needs
}

const (
	relayScript  = "return redis.call(unpack(ARGV))"
	relayLibrary = "#!lua name=l\nredis.register_function('relay', function(_, ARGV) " + relayScript + " end)"
)

// listGuardedCommands returns each access as a plain command, and in each kind of script.
func listGuardedCommands() (list []guardedCommand) {
	for line, needs := range map[string]rights{"GET k": readsKey, "SET k new": writesKey, "PUBLISH c m": usesChannel} {
		needs |= runsCommand
		list = append(list, guardedCommand{line, needs, needs})
		for caller, callerNeeds := range map[string]rights{
			`EVAL "` + relayScript + `" 0 `:                        runsScripts,
			"EVALSHA " + script.SHA([]byte(relayScript)) + " 1 k ": runsScripts | usesKey,
			"FCALL relay 0 ": runsScripts,
		} {
			list = append(list, guardedCommand{caller + line, callerNeeds, callerNeeds | needs})
		}
	}
	return list
}

// waitingPlace is the input that keeps a command, %s, from running. A semicolon ends a line.
type waitingPlace struct {
	name        string
	before      string // sent before the change
	duringPause string // sent next, during CLIENT PAUSE
	after       string // sent after the change
}

// admitsEarly reports whether the command is also checked before it waits, as in Redis.
func (p waitingPlace) admitsEarly() bool {
	return strings.Contains(p.before, "MULTI;%s") || strings.Contains(p.duringPause, "%s")
}

const maxPendingOfPlaces = 8

var waitingPlaces = []waitingPlace{
	{name: "in a transaction", before: "MULTI;%s;", after: "EXEC;"},
	{name: "in a transaction with a follow-up", before: "MULTI;%s;WAIT 0 0;", after: "EXEC;"},
	{name: "in a transaction behind a write", before: "INCR own;MULTI;%s;PING;EXEC;"},
	{name: "in a paused transaction", before: "MULTI;%s;", duringPause: "EXEC;"},
	{name: "in a pause", duringPause: "%s;"},
	{name: "behind a blocked command", before: "BLPOP own 0;%s;"},
	{name: "behind an exclusive command", before: "WATCH own;%s;"},
	{name: "behind a command of many rounds", before: "KEYS own;%s;"},
	{name: "behind a full pipeline", before: strings.Repeat("INCR own;", maxPendingOfPlaces) + "%s;"},
	{name: "behind a full window of scripts", before: strings.Repeat(`EVAL "return 1" 0;`, maxPendingOfPlaces-1) + "%s;"},
	{name: "in incomplete input", before: "%s", after: ";"},
}

// A command takes effect exactly if its user has the rights when it runs, and had them when it was admitted.
func TestWaitingCommandsFollowChangesOfTheirUser(t *testing.T) {
	loader := newRig(nil)
	loader.call("SCRIPT", "LOAD", relayScript)
	expect(t, loader.call("FUNCTION", "LOAD", relayLibrary), "$1\r\nl\r\n")
	commands := listGuardedCommands()
	for _, place := range waitingPlaces {
		t.Run(place.name, func(t *testing.T) {
			for _, user := range listUserHistories() {
				for _, c := range commands {
					isRefusedEarly := place.admitsEarly() && !user.before.includes(c.toAdmit)
					want := user.after.includes(c.toApply) && !isRefusedEarly
					got, replies := runAcrossChange(t, loader.host.scripts, user, place, c.line)
					if got != want {
						t.Fatalf("%v: %s takes effect: %t, want %t\n%s", user, c.line, got, want, replies)
					}
				}
			}
		})
	}
}

// runAcrossChange changes the user while a command waits, and reports whether that command then takes effect.
func runAcrossChange(t *testing.T, scripts *script.Cache, user userHistory, place waitingPlace, line string) (
	tookEffect bool, replies string,
) {
	r := newRig(func(l *Limits) { l.MaxPending = maxPendingOfPlaces })
	r.host.scripts = scripts
	hasPublished := false
	r.host.broker = pubsub.New(0, func(step.ConnID, *pubsub.Message) bool {
		hasPublished = true
		return true
	})
	New(3, r.limits, r.host).Feed(encodeCommand("SUBSCRIBE", "c"), nil)
	r.call("SET", "k", "secret")
	user.logIn(t, r)
	send := func(input string) {
		r.feed([]byte(strings.ReplaceAll(strings.ReplaceAll(input, "%s", line), ";", "\r\n")))
	}

	r.hold = true
	send(place.before)
	r.host.Pause(100, true)
	send(place.duringPause)
	r.host.Unpause() // the other session resumes first
	user.applyChange(t, r)
	send(place.after)
	r.drain()
	replies = oneLine(r.takeOutput())

	r.host.users, r.hold = acl.New(""), false
	r.s = New(1, r.limits, r.host)
	hasWritten := r.call("GET", "k") != "$6\r\nsecret\r\n"
	return hasPublished || hasWritten || strings.Contains(replies, "secret"), replies
}

// A command that has started, and waits for data, ends with its connection exactly if its user loses the rights.
func TestBlockedCommandsFollowChangesOfTheirUser(t *testing.T) {
	for line, needs := range map[string]rights{
		"BRPOP k 0":                 runsCommand | usesKey,
		"INCR own;BRPOP k 0;PING":   runsCommand | usesKey,
		"XREAD BLOCK 0 STREAMS k $": runsCommand | readsKey,
		"MONITOR":                   runsCommand,
		"SUBSCRIBE c":               usesChannel,
		"PSUBSCRIBE c":              usesChannel,
		"SSUBSCRIBE c":              usesChannel,
	} {
		for _, user := range listUserHistories() {
			if !user.before.includes(needs) {
				continue
			}
			r := newRig(nil)
			user.logIn(t, r)
			r.hold = true
			r.feedLines(line)
			user.applyChange(t, r)
			if got, want := len(r.host.killed) > 0, !user.after.includes(needs); got != want {
				t.Errorf("%v: the client in %s is closed: %t, want %t", user, line, got, want)
			}
		}
	}
}
