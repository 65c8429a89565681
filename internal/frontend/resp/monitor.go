package resp

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/kv"
)

// monitorHandler implements MONITOR, and feeds this session's commands to all monitoring clients.
type monitorHandler struct {
	host interface {
		Clock
		BrokerHost
		ClientHost
	}
	client *clientState
}

func (h *monitorHandler) monitor(c *call) {
	if !c.client.Subscriptions.Monitoring {
		c.client.Subscriptions.Monitoring = true
		c.client.gainedAccess = true
		h.host.WithBroker(func(b *pubsub.Broker) { b.Monitor(c.client.id, true) })
	}
	c.ok()
}

// feed sends the command to the monitoring clients. As in Redis, administrative commands are omitted and
// passwords are redacted.
func (h *monitorHandler) feed(c *call) {
	if c.cmd.Is(spec.Admin) {
		return
	}
	h.feedLine(h.linePrefix(c.client.DB, h.host.Addr(c.client.id)), c.cmd, c.argv)
}

// feedScript sends a command that a script ran to the monitoring clients.
func (h *monitorHandler) feedScript(db kv.DB, argv [][]byte) {
	h.feedLine(h.linePrefix(db, "lua"), lookup(argv...), argv)
}

// feedLine appends the words of a command to line, and sends it. cmd is nil for an unknown command.
func (h *monitorHandler) feedLine(line []byte, cmd *commandSpec, argv [][]byte) {
	name, hide := "", 0
	if cmd != nil {
		name = cmd.name
	}
	if name == "auth" {
		hide = len(argv)
	}
	for i, a := range argv {
		line = append(line, ' ')
		switch {
		case i > 0 && hide > 0:
			line = append(line, `"(redacted)"`...)
			hide--
		case len(a) > max(h.client.limits.MaxValue, kv.MaxKey): // its escapes could take four times its length
			line = appendQuoted(line, fmt.Appendf(nil, "%s... (%d more bytes)", a[:maxLoggedWordBytes], len(a)-maxLoggedWordBytes))
		default:
			line = appendQuoted(line, a)
		}
		switch {
		case name == "hello" && command.EqualFold(a, "auth"), name == "migrate" && command.EqualFold(a, "auth2"):
			hide = 2
		case name == "migrate" && command.EqualFold(a, "auth"):
			hide = max(hide, 1)
		}
	}
	h.host.WithBroker(func(b *pubsub.Broker) { b.FeedMonitors(line) })
}

// linePrefix returns the start of a MONITOR line. source is the client's address, or "lua".
func (h *monitorHandler) linePrefix(db kv.DB, source string) []byte {
	now := h.host.Now()
	return fmt.Appendf(nil, "%d.%03d000 [%d %s]", now/1000, now%1000, db, source)
}

// appendQuoted appends arg in quotes, with the escapes that Redis uses in MONITOR.
func appendQuoted(b, arg []byte) []byte {
	b = append(b, '"')
	for _, c := range arg {
		if at := strings.IndexByte("\n\r\t\a\b", c); at >= 0 {
			b = append(b, '\\', "nrtab"[at])
			continue
		}
		switch {
		case c == '\\' || c == '"':
			b = append(b, '\\', c)
		case c < ' ' || c > '~':
			b = fmt.Appendf(b, "\\x%02x", c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}
