package resp

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// tracking is how the client wants its cache to be told of changes.
type tracking struct {
	on, broadcast, optIn, optOut, noLoop bool
	// except says that the next command, or transaction, is an exception: it is cached with optIn, and
	// not cached with optOut.
	except   bool
	redirect step.ConnID
	prefixes []string
	// declared are the keys of the script that runs, as far as only it has noted them.
	declared []string
}

const errSwitch = " mode before disabling tracking for this client, and then re-enabling it with a different mode."

func (s *Session) doTracking(c *commandSpec, argv [][]byte) {
	var t tracking
	if text := s.trackingOptions(argv[3:], &t); text != "" {
		s.fail(text)
		return
	}
	switch {
	case command.EqualFold(argv[2], "off"):
		if s.tracking.on {
			s.host.WithBroker(func(b *pubsub.Broker) { b.Untrack(s.id) })
		}
		s.setTracking(tracking{})
	case !command.EqualFold(argv[2], "on"):
		s.fail(command.ErrSyntax)
		return
	default:
		if text := t.conflict(&s.tracking); text != "" {
			s.fail(text)
			return
		}
		t.on = true
		if t.broadcast {
			if t.prefixes = slices.Concat(s.tracking.prefixes, t.prefixes); len(t.prefixes) == 0 {
				t.prefixes = []string{""}
			}
		}
		s.host.WithBroker(func(b *pubsub.Broker) {
			b.Track(s.id, pubsub.Tracker{Redirect: t.redirect, NoLoop: t.noLoop, Prefixes: t.prefixes})
		})
		s.setTracking(t)
		if t.broadcast && !s.capturing {
			// Who copies all keys relies on being told of every change that he does not read. Writes that
			// were under way are not told.
			s.one(c, joinReply, step.OpSettled, nil)
			return
		}
	}
	s.ok()
}

func (s *Session) setTracking(t tracking) {
	s.tracking = t
	told := &s.state.Subscriptions
	told.Caches, told.Broadcast, told.Broken, told.Redirect = t.on, t.broadcast, false, int64(t.redirect)
	s.updateChecks()
}

func (s *Session) trackingOptions(args [][]byte, t *tracking) string {
	length := 0
	for i := 0; i < len(args); i++ {
		switch more := i+1 < len(args); {
		case command.EqualFold(args[i], "redirect") && more:
			i++
			if t.redirect != 0 {
				return "ERR A client can only redirect to a single other client"
			}
			id, ok := command.ParseInt(args[i])
			if !ok {
				return command.ErrNotInteger
			}
			if t.redirect = step.ConnID(id); s.host.Addr(t.redirect) == "" {
				return "ERR The client ID you want redirect to does not exist"
			}
		case command.EqualFold(args[i], "bcast"):
			t.broadcast = true
		case command.EqualFold(args[i], "optin"):
			t.optIn = true
		case command.EqualFold(args[i], "optout"):
			t.optOut = true
		case command.EqualFold(args[i], "noloop"):
			t.noLoop = true
		case command.EqualFold(args[i], "prefix") && more:
			i++
			t.prefixes = append(t.prefixes, string(args[i]))
			if length += len(args[i]); length > s.limits.MaxKey {
				return "ERR the prefixes are longer than the limit of " + strconv.Itoa(s.limits.MaxKey) + " bytes together"
			}
		default:
			return command.ErrSyntax
		}
	}
	return ""
}

// conflict returns what is wrong with the options, also in view of those of before.
func (t *tracking) conflict(old *tracking) string {
	switch {
	case !t.broadcast && len(t.prefixes) > 0:
		return "ERR PREFIX option requires BCAST mode to be enabled"
	case old.on && old.broadcast != t.broadcast:
		return "ERR You can't switch BCAST mode on/off" + strings.TrimPrefix(errSwitch, " mode")
	case t.broadcast && (t.optIn || t.optOut):
		return "ERR OPTIN and OPTOUT are not compatible with BCAST"
	case t.optIn && t.optOut:
		return "ERR You can't specify both OPTIN mode and OPTOUT mode"
	case t.optIn && old.optOut, t.optOut && old.optIn:
		return "ERR You can't switch OPTIN/OPTOUT" + errSwitch
	}
	for i, p := range t.prefixes {
		for _, other := range old.prefixes {
			if overlap(p, other) {
				return "ERR Prefix '" + p + "' overlaps with an existing prefix '" + other + "'. Prefixes for a single client must not overlap."
			}
		}
		for _, other := range t.prefixes[i+1:] {
			if overlap(p, other) {
				return "ERR Prefix '" + p + "' overlaps with another provided prefix '" + other + "'. Prefixes for a single client must not overlap."
			}
		}
	}
	return ""
}

func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

func (s *Session) doCaching(_ *commandSpec, argv [][]byte) {
	t, yes := &s.tracking, command.EqualFold(argv[2], "yes")
	switch {
	case !t.optIn && !t.optOut:
		s.fail("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case !yes && !command.EqualFold(argv[2], "no"):
		s.fail(command.ErrSyntax)
	case yes && !t.optIn:
		s.fail("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case !yes && !t.optOut:
		s.fail("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	default:
		t.except = true
		s.ok()
	}
}

func (s *Session) doGetRedir(*commandSpec, [][]byte) {
	s.answer(appendInt(s.replyBuffer(), s.redirect()))
}

// redirect is the client that is told in place of this one. 0: none, -1: neither is.
func (s *Session) redirect() int64 {
	if !s.tracking.on {
		return -1
	}
	return int64(s.tracking.redirect)
}

func (s *Session) doTrackingInfo(*commandSpec, [][]byte) {
	t, r3 := &s.tracking, s.state.Resp3
	var flags []string
	for _, f := range []struct {
		set  bool
		name string
	}{
		{!t.on, "off"}, {t.on, "on"}, {t.broadcast, "bcast"}, {t.optIn, "optin"}, {t.optIn && t.except, "caching-yes"},
		{t.optOut, "optout"}, {t.optOut && t.except, "caching-no"}, {t.noLoop, "noloop"}, {s.state.Subscriptions.Broken, "broken_redirect"},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	b := appendSet(appendBulkString(appendMap(s.replyBuffer(), 3, r3), "flags"), len(flags), r3)
	for _, f := range flags {
		b = appendBulkString(b, f)
	}
	b = appendInt(appendBulkString(b, "redirect"), s.redirect())
	b = appendArray(appendBulkString(b, "prefixes"), len(t.prefixes))
	for _, p := range t.prefixes {
		b = appendBulkString(b, p)
	}
	s.answer(b)
}

// remember notes the keys that the command is about to read, for the client may keep their values.
// A transaction reads when it is executed. Of a script the keys are noted that it declares, until it
// has ended and read nothing.
func (s *Session) remember(c *commandSpec) {
	t := &s.tracking
	cached := !t.broadcast && t.except == t.optIn
	if c.name == "multi" || strings.HasPrefix(c.name, "client") {
		return // what comes next is the exception
	}
	t.except = false
	if !cached {
		return
	}
	keys := s.argv[:0:0]
	switch {
	case c.script:
		n, _ := command.ParseInt(s.argv[2])
		keys = s.argv[3:max(3, min(3+int(n), len(s.argv)))]
	case c.reads:
		for i := c.First; i <= c.LastKey(len(s.argv)); i += c.Step {
			keys = append(keys, s.argv[i])
		}
	}
	t.declared = nil
	s.host.WithBroker(func(b *pubsub.Broker) {
		for _, key := range keys {
			if b.Remember(s.id, key) && c.script {
				t.declared = append(t.declared, string(key))
			}
		}
		for i := 0; c.name == "exec" && i < len(s.multi.items); i++ {
			if it := &s.multi.items[i]; (it.cmd.reads || it.cmd.script) && it.part != nil {
				for _, key := range it.part.Keys {
					b.Remember(s.id, key)
				}
			}
		}
	})
}

// unread forgets the keys of a script that has read nothing.
func (s *Session) unread() {
	s.host.WithBroker(func(b *pubsub.Broker) {
		for _, key := range s.tracking.declared {
			b.Unread(s.id, key)
		}
	})
	s.tracking.declared = nil
}
