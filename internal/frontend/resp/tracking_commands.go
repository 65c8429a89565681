package resp

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// trackingHandler implements client-side caching: CLIENT TRACKING and its related subcommands, and the
// registration of the keys that the client reads.
type trackingHandler struct {
	host interface {
		BrokerHost
		ClientHost
	}
	client *clientState
	tx     *transaction

	options tracking
	// scriptKeys are the declared keys of the running script that were not tracked before it.
	scriptKeys []string
}

// tracking is how the client wants its cache to be told of changes.
type tracking struct {
	on, broadcast, optIn, optOut, noLoop bool
	// except says that the next command, or transaction, is an exception: it is cached with optIn, and
	// not cached with optOut.
	except   bool
	redirect step.ConnID
	prefixes []string
}

const errSwitch = " mode before disabling tracking for this client, and then re-enabling it with a different mode."

func (h *trackingHandler) configure(c *call) {
	var t tracking
	if text := h.parseOptions(c.argv[3:], &t); text != "" {
		c.fail(text)
		return
	}
	switch {
	case command.EqualFold(c.argv[2], "off"):
		if h.options.on {
			h.host.WithBroker(func(b *pubsub.Broker) { b.Untrack(c.client.id) })
		}
		h.setOptions(tracking{})
	case !command.EqualFold(c.argv[2], "on"):
		c.fail(command.ErrSyntax)
		return
	default:
		if text := t.conflict(&h.options); text != "" {
			c.fail(text)
			return
		}
		t.on = true
		if t.broadcast {
			if t.prefixes = slices.Concat(h.options.prefixes, t.prefixes); len(t.prefixes) == 0 {
				t.prefixes = []string{""}
			}
		}
		h.host.WithBroker(func(b *pubsub.Broker) {
			b.Track(c.client.id, pubsub.Tracker{Redirect: t.redirect, NoLoop: t.noLoop, Prefixes: t.prefixes})
		})
		h.setOptions(t)
		if t.broadcast && !c.inExec {
			// Who copies all keys relies on being told of every change that he does not read. Writes that
			// were under way are not told.
			c.submit(step.OpSettled, nil)
			return
		}
	}
	c.ok()
}

func (h *trackingHandler) setOptions(t tracking) {
	h.options, h.scriptKeys = t, nil
	told := &h.client.Subscriptions
	told.Caches, told.Broadcast, told.Broken, told.Redirect = t.on, t.broadcast, false, int64(t.redirect)
	h.client.updateChecks()
}

func (h *trackingHandler) parseOptions(args [][]byte, t *tracking) string {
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
			if t.redirect = step.ConnID(id); h.host.Addr(t.redirect) == "" {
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
			if length += len(args[i]); length > h.client.limits.MaxKey {
				return "ERR the prefixes are longer than the limit of " + strconv.Itoa(h.client.limits.MaxKey) + " bytes together"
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

func (h *trackingHandler) caching(c *call) {
	t, yes := &h.options, command.EqualFold(c.argv[2], "yes")
	switch {
	case !t.optIn && !t.optOut:
		c.fail("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case !yes && !command.EqualFold(c.argv[2], "no"):
		c.fail(command.ErrSyntax)
	case yes && !t.optIn:
		c.fail("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case !yes && !t.optOut:
		c.fail("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	default:
		t.except = true
		c.ok()
	}
}

func (h *trackingHandler) getRedir(c *call) {
	c.reply(appendInt(c.buffer(), h.redirectID()))
}

// redirectID is the client that is told in place of this one. 0: none, -1: neither is.
func (h *trackingHandler) redirectID() int64 {
	if !h.options.on {
		return -1
	}
	return int64(h.options.redirect)
}

func (h *trackingHandler) info(c *call) {
	t, r3 := &h.options, c.client.Resp3
	var flags []string
	for _, f := range []struct {
		set  bool
		name string
	}{
		{!t.on, "off"}, {t.on, "on"}, {t.broadcast, "bcast"}, {t.optIn, "optin"}, {t.optIn && t.except, "caching-yes"},
		{t.optOut, "optout"}, {t.optOut && t.except, "caching-no"}, {t.noLoop, "noloop"}, {c.client.Subscriptions.Broken, "broken_redirect"},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	b := appendSet(appendBulkString(appendMap(c.buffer(), 3, r3), "flags"), len(flags), r3)
	for _, f := range flags {
		b = appendBulkString(b, f)
	}
	b = appendInt(appendBulkString(b, "redirect"), h.redirectID())
	b = appendArray(appendBulkString(b, "prefixes"), len(t.prefixes))
	for _, p := range t.prefixes {
		b = appendBulkString(b, p)
	}
	c.reply(b)
}

// trackReads notes the keys that the command is about to read, for the client may keep their values.
// A transaction reads when it is executed. Of a script the keys are noted that it declares, until it
// has ended and read nothing.
func (h *trackingHandler) trackReads(c *call) {
	t := &h.options
	cached := !t.broadcast && t.except == t.optIn
	if c.spec.name == "multi" || strings.HasPrefix(c.spec.name, "client") {
		return // what comes next is the exception
	}
	t.except = false
	if !cached {
		return
	}
	keys := c.argv[:0:0]
	switch {
	case c.spec.script:
		n, _ := command.ParseInt(c.argv[2])
		keys = c.argv[3:max(3, min(3+int(n), len(c.argv)))]
	case c.spec.reads:
		for i := c.spec.First; i <= c.spec.LastKey(len(c.argv)); i += c.spec.Step {
			keys = append(keys, c.argv[i])
		}
	}
	h.scriptKeys = nil
	h.host.WithBroker(func(b *pubsub.Broker) {
		for _, key := range keys {
			if b.Remember(c.client.id, key) && c.spec.script {
				h.scriptKeys = append(h.scriptKeys, string(key))
			}
		}
		for i := 0; c.spec.name == "exec" && i < len(h.tx.items); i++ {
			if it := &h.tx.items[i]; (it.cmd.reads || it.cmd.script) && it.part != nil {
				for _, key := range it.part.Keys {
					b.Remember(c.client.id, key)
				}
			}
		}
	})
}

// untrackScriptKeys forgets the keys of a script that has read nothing.
func (h *trackingHandler) untrackScriptKeys() {
	if h.scriptKeys == nil {
		return
	}
	h.host.WithBroker(func(b *pubsub.Broker) {
		for _, key := range h.scriptKeys {
			b.Unread(h.client.id, key)
		}
	})
	h.scriptKeys = nil
}
