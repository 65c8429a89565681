package resp

import (
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// call is one invocation of a command, as its handler sees it. The handler must finish it in exactly
// one way: with a reply (reply, fail, ok or push), or by involving the core (submit or
// startMultiRound). A session reuses one call for all commands, so handlers must not retain it.
type call struct {
	client   *clientState
	replies  *replyQueue
	requests *requestWriter
	stats    *statsRecorder

	spec *commandSpec
	argv [][]byte // valid until the core has been handed the requests of the current batch
	size int      // total length of argv, in bytes
	// script is the script that argv names, if the dispatcher has already resolved it.
	script *script.Script

	// execReply is the reply of EXEC so far, if inExec is set.
	execReply []byte
	// inExec is set for a queued command that runs while the reply of EXEC is being built. Such a
	// command must reply at once.
	inExec  bool
	started bool // the command passed its checks, so its reply counts as a call of spec
	inPlace bool // buffer returned the output buffer itself
}

// buffer returns the buffer to append an immediate reply to. Pass the extended buffer to reply.
func (c *call) buffer() []byte {
	if c.inExec {
		return c.execReply
	}
	if c.inPlace = c.replies.len() == 0; c.inPlace {
		return c.replies.out
	}
	return c.replies.getBuffer()
}

// reply finishes the command. b is the result of buffer with the reply appended. The reply is sent
// after those of all earlier commands.
func (c *call) reply(b []byte) {
	if c.inExec {
		c.execReply = b
		return
	}
	var spec *commandSpec
	if c.started {
		spec = c.spec
	}
	suppress, start := c.client.replyMode.suppressNext(), c.client.batchStart
	if c.inPlace {
		if spec != nil && !spec.secret && c.stats.slowest.cmd == nil {
			c.stats.slowest.cmd, c.stats.slowest.start = spec, start
			c.stats.slowest.args.set(c.argv)
		}
		c.stats.countReply(spec, b[len(c.replies.out):], start)
		if !suppress {
			c.replies.out = b
		}
		return
	}
	c.stats.countReply(spec, b, start)
	if suppress {
		c.replies.putBuffer(b)
		return
	}
	sl := c.replies.push()
	sl.done, sl.buf = true, b
	c.replies.queuedBytes += len(b)
}

// fail replies with an error. text starts with the error prefix, such as "ERR".
func (c *call) fail(text string) { c.reply(appendError(c.buffer(), text)) }

func (c *call) ok() { c.reply(append(c.buffer(), "+OK\r\n"...)) }

// push is like reply, for push messages, which CLIENT REPLY does not suppress.
func (c *call) push(b []byte) {
	mode := c.client.replyMode
	c.client.replyMode = replyOn
	if c.reply(b); mode == replyOff {
		c.client.replyMode = replyOff
	}
}

// submit adds a request for the core and reserves the command's place in the reply order. The caller
// may fill in the returned request until the next one is added.
func (c *call) submit(op step.Op, key []byte) *step.Input {
	c.reserveSlot()
	return c.requests.add(0, op, key)
}

// startMultiRound hands the command over to m and sends its first round of requests. The command's
// row must be exclusive.
func (c *call) startMultiRound(m multiRoundCommand) {
	c.reserveSlot()
	c.requests.multiRound = m
	m.sendRequests(c.requests)
}

// reserveSlot appends the slot in which the command awaits the core's response.
func (c *call) reserveSlot() *slot {
	c.requests.seq = c.replies.tail
	sl := c.replies.push()
	sl.cmd, sl.resp3, sl.start = c.spec, c.client.Resp3, c.client.batchStart
	sl.suppress = c.client.replyMode.suppressNext()
	sl.size, sl.values = int32(c.size), int32(c.spec.valueCount(len(c.argv)))
	sl.args.set(c.argv)
	c.replies.requestBytes += c.size
	c.requests.window.inFlight += int(sl.values)
	return sl
}
