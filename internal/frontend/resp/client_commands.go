package resp

import (
	"cmp"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// clientHandler implements the CLIENT subcommands, except for those of pauseHandler and
// trackingHandler.
type clientHandler struct {
	newStore NewStoreHost
	auth     *authenticator
	clients  *clientDirectory
}

func (h *clientHandler) id(c *call) {
	c.reply(appendInt(c.buffer(), int64(c.client.id)))
}

func (h *clientHandler) getName(c *call) {
	if c.client.Name == "" {
		c.reply(appendNull(c.buffer(), c.client.Resp3))
		return
	}
	c.reply(appendBulkString(c.buffer(), c.client.Name))
}

func (h *clientHandler) setName(c *call) {
	if !isValidName(c.argv[2]) {
		c.fail(errClientName)
		return
	}
	if c.client.marksRestore(c.cmd, c.argv) {
		h.newStore.RecordRestore(string(c.argv[2]) == RestoreName)
	}
	replyToName(c, &c.client.Name, c.argv[2])
}

func (h *clientHandler) setInfo(c *call) {
	name, field := "lib-name", &c.client.LibName
	switch {
	case command.EqualFold(c.argv[2], "lib-name"):
	case command.EqualFold(c.argv[2], "lib-ver"):
		name, field = "lib-ver", &c.client.LibVersion
	default:
		c.fail("ERR Unrecognized option '" + spec.Clip(c.argv[2], maxEchoedBytes) + "'")
		return
	}
	if !isValidName(c.argv[3]) {
		c.fail("ERR " + name + " cannot contain spaces, newlines or special characters.")
		return
	}
	replyToName(c, field, c.argv[3])
}

// replyToName finishes a command that sets one of the client's names.
func replyToName(c *call, field *string, name []byte) {
	if text := c.client.setName(field, name); text != "" {
		c.fail(text)
		return
	}
	c.ok()
}

func (h *clientHandler) noEvict(c *call) { setOnOff(c, c.argv[2], &c.client.NoEvict) }

func (h *clientHandler) noTouch(c *call) { setOnOff(c, c.argv[2], &c.client.NoTouch) }

func setOnOff(c *call, word []byte, v *bool) {
	on := command.EqualFold(word, "on")
	if !on && !command.EqualFold(word, "off") {
		c.fail(command.ErrSyntax)
		return
	}
	*v = on
	c.ok()
}

func (h *clientHandler) info(c *call) {
	for _, client := range h.clients.list() {
		if client.ID == c.client.id {
			c.reply(appendText(c.buffer(), client.appendLine(nil), c.client.Resp3))
			return
		}
	}
	c.reply(appendText(c.buffer(), nil, c.client.Resp3))
}

func (h *clientHandler) list(c *call) {
	list := h.clients.list()
	switch {
	case len(c.argv) == 4 && command.EqualFold(c.argv[2], "type"):
		kind := strings.ToLower(string(c.argv[3]))
		if !isClientType(kind) {
			c.fail("ERR Unknown client type '" + spec.Clip(c.argv[3], maxEchoedBytes) + "'")
			return
		}
		list = slices.DeleteFunc(list, func(client Client) bool { return client.kind() != kind })
	case len(c.argv) > 3 && command.EqualFold(c.argv[2], "id"):
		var ok bool
		if list, ok = pickClients(list, c.argv[3:]); !ok {
			c.fail("ERR Invalid client ID")
			return
		}
	case len(c.argv) > 2:
		c.fail(command.ErrSyntax)
		return
	}
	var text []byte
	for i := range list {
		text = list[i].appendLine(text)
	}
	c.reply(appendText(c.buffer(), text, c.client.Resp3))
}

// pickClients returns the clients with the given IDs, in the order of ids. list must be sorted by ID. ok is
// false if an ID is not a number.
func pickClients(list []Client, ids [][]byte) (picked []Client, ok bool) {
	for _, a := range ids {
		id, ok := command.ParseInt(a)
		if !ok {
			return nil, false
		}
		at, found := slices.BinarySearchFunc(list, step.ConnID(id), func(c Client, id step.ConnID) int { return cmp.Compare(c.ID, id) })
		if found {
			picked = append(picked, list[at])
		}
	}
	return picked, true
}

// setReplyMode runs CLIENT REPLY. In a transaction the mode applies after EXEC, whose reply stays complete:
// Redis omits elements from it, which no client can parse.
func (h *clientHandler) setReplyMode(c *call) {
	switch {
	case command.EqualFold(c.argv[2], "on"):
		c.client.replyMode = replyOn
		c.ok()
	case command.EqualFold(c.argv[2], "off"):
		c.client.replyMode = replyOff
		c.ok()
	case command.EqualFold(c.argv[2], "skip"):
		c.client.replyMode = max(c.client.replyMode, replySkip)
		c.ok()
		c.client.replyMode = max(c.client.replyMode, replySkip)
	default:
		c.fail(command.ErrSyntax)
	}
}
