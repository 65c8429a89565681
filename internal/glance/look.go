package glance

import (
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/wire"
)

// Facts are what a router knows of its store.
type Facts struct {
	Fault    error // of the router itself, with what to do; nil = none
	Starting bool  // the fault ends by itself
	Standing sessions.Standing
	Ready    coord.Readiness
	Servers  []status.ServerStatus
	Copies   status.Convergence
	Resizing status.Resizing
	Now      int64 // Unix milliseconds

	RoutersAway, RoutersBehind uint64 // of three, one bit each
}

// Level is how much a store needs a person.
type Level string

// The levels.
const (
	Good    Level = "good"
	Healing Level = "healing" // it gets well by itself
	Needy   Level = "needy"   // clients notice nothing yet
	Failing Level = "failing" // clients get errors
)

// Answer says how a store is.
type Answer struct {
	Level Level  `json:"level"`
	Say   string `json:"say"`   // what matters, in a few words
	About string `json:"about"` // more of it, and what to do

	Unhealthy error `json:"-"` // why the router does not do its work; nil if it does
	Unready   error `json:"-"` // why not every key can be read and written; nil if it can
}

// Look answers.
func Look(f *Facts) Answer {
	a := Answer{Unhealthy: f.Fault}
	if a.Unhealthy == nil {
		a.Unhealthy = standing(&f.Standing)
	}
	if a.Unready = a.Unhealthy; a.Unready == nil {
		a.Unready = unready(&f.Ready)
	}
	switch {
	case f.Starting:
		a.Level, a.Say, a.About = Healing, "The store is starting", sentence(f.Fault.Error())
	case a.Unhealthy != nil:
		a.Level, a.Say, a.About = Failing, "Clients get errors", sentence(a.Unhealthy.Error())
	case a.Unready != nil:
		say, about, _ := strings.Cut(a.Unready.Error(), ": ")
		a.Level, a.Say, a.About = Failing, capital(say), sentence(about)
	default:
		a.Level, a.Say, a.About = f.servers()
	}
	return a
}

// standing says why clients are not served; nil if they are.
func standing(s *sessions.Standing) error {
	switch {
	case s.Fenced != sessions.Unfenced:
		return errors.New(s.Fenced.String())
	case s.Conflict:
		return errors.New("adoption: the servers belong to different clusters; give up those that are wrong here, by number, with --give-up")
	case s.Asking && s.Missing != 0:
		return fmt.Errorf("adoption: servers %s have not said who they are; start them, or give them up by number with --give-up; "+
			"or start the router without --adopt, if its volume is the latest", numbers(s.Missing))
	case s.Asking:
		return errors.New("adoption: it is being written to the journal")
	}
	return nil
}

// unready says which keys can't be read or written.
func unready(r *coord.Readiness) error {
	switch {
	case r.Unread == 0 && r.Unwritten == 0:
		return nil
	case r.Unread == 0 && r.Full == "":
		return fmt.Errorf("writes of %d %% of the keys fail: their servers are away, and the router's disk has no room for what they miss", percent(r.Unwritten))
	case r.Unread == 0:
		return fmt.Errorf("writes of %d %% of the keys fail: %s; delete keys, or give it more room", percent(r.Unwritten), r.Full)
	}
	return fmt.Errorf("reads of %d %% of the keys fail: start servers %s, or wait until what others missed is paid", percent(r.Unread), numbers(r.Missing))
}

// percent is the share of all keys that lie in so many partitions, rounded up.
func percent(partitions int) int { return (partitions*100 + kv.Partitions - 1) / kv.Partitions }

// numbers lists the servers of a set.
func numbers(set uint64) string {
	var list []string
	for ; set != 0; set &= set - 1 {
		list = append(list, strconv.Itoa(bits.TrailingZeros64(set)))
	}
	return strings.Join(list, ", ")
}

// crowded is the used part of a disk or memory from which on somebody should see to it, in thousandths.
const crowded = 900

// servers says how a store is whose keys can all be read and written. What needs a person comes first.
func (f *Facts) servers() (level Level, say, about string) {
	var away, full, slow, behind uint64
	since := f.Now
	for i := range f.Servers {
		s := &f.Servers[i]
		bit := uint64(1) << s.Number
		switch {
		case s.State == status.Away:
			away |= bit
			since = min(since, s.Since)
		case s.Room != wire.Roomy, s.Disk >= crowded, s.Memory >= crowded:
			full |= bit
		case s.Slow:
			slow |= bit
		case s.State == status.Behind:
			behind |= bit
		}
	}
	owed := "Nothing was written to its keys since."
	if f.Copies.Owed > 0 || f.Copies.Dirty > 0 {
		owed = Grouped(int64(f.Copies.Owed)) + " keys are kept for it."
	}
	switch moves := f.Resizing.Left > 0 && !f.Resizing.Stopped; {
	case away != 0:
		return Needy, who("Server", away, "away"), "Reads and writes go on. " + owed + " Start it: it has been away for " + Span((f.Now-since)/1000) + "."
	case f.RoutersAway != 0:
		return Needy, who("Router", f.RoutersAway, "away"), "Reads and writes go on, until another router is lost. Start it, or look in its log why it takes no part."
	case full != 0:
		return Needy, who("Server", full, "nearly full"), "Delete keys, or give it more room. When it is full, writes that need room there fail."
	case slow != 0:
		return Needy, who("Server", slow, "slow"), "Nobody waits for it. Look at its disk and its log."
	case moves && f.Resizing.Waits != "":
		return Needy, "Resizing is held up", sentence(f.Resizing.Waits)
	case moves:
		return Healing, "Copies are moving", Grouped(int64(f.Resizing.Left)) + " are left: \"dsctl resize\" says how long that takes."
	case behind != 0:
		return Healing, who("Server", behind, "catching up"), "It is sent what it missed: " + Grouped(int64(f.Copies.Owed)) + " keys are left."
	case f.RoutersBehind != 0:
		return Healing, who("Router", f.RoutersBehind, "catching up"), "Until it has all, the others must not stop."
	case !f.Copies.Converged:
		return Healing, "Copies are being compared", "Every key can be read and written."
	case f.Resizing.Stopped:
		return Good, "All copies are equal", "Resizing was stopped: \"dsctl resize\" with a number goes on, or back."
	}
	return Good, "All copies are equal", "Last compared " + Span((f.Now-f.Copies.ProvedAt)/1000) + " ago."
}

// who says what servers or routers are.
func who(kind string, set uint64, what string) string {
	if bits.OnesCount64(set) == 1 {
		return kind + " " + numbers(set) + " is " + what
	}
	return kind + "s " + numbers(set) + " are " + what
}

func capital(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

func sentence(text string) string { return capital(text) + "." }

// Grouped writes 1234567 as 1,234,567.
func Grouped(n int64) string {
	text := strconv.FormatInt(n, 10)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Span writes a time for people, with its largest unit.
func Span(seconds int64) string {
	seconds = max(seconds, 0)
	n, unit := seconds, "second"
	for _, u := range []struct {
		name string
		of   int64
	}{{"minute", 60}, {"hour", 3600}, {"day", 24 * 3600}} {
		if seconds >= 2*u.of {
			n, unit = seconds/u.of, u.name
		}
	}
	if n != 1 {
		unit += "s"
	}
	return Grouped(n) + " " + unit
}
