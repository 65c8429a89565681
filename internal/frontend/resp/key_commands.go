package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// keyHandler runs the commands of package command, which operate on keys. It parses their arguments,
// and the core executes them.
type keyHandler struct {
	tx   *transaction
	args command.Args // scratch space, so that parsing does not allocate
}

// keyCommands returns a table row for each command of package command.
func keyCommands() []commandSpec {
	run := keyFamily.run((*keyHandler).execute)
	rows := make([]commandSpec, len(command.Table))
	for i, c := range command.Table {
		rows[i] = commandSpec{name: c.Name, differs: c.Differs, minArgsForValues: c.MinArgsForValue, keyCommand: c, run: run, exclusive: c == command.Watch}
	}
	return rows
}

// execute parses a command and submits it to the core. A single-key command takes a path that does not
// allocate.
func (h *keyHandler) execute(c *call) {
	spec, a := c.spec, &h.args
	if text := spec.keyCommand.ParseArgs(c.argv, a, c.client.limits.Databases); text != "" {
		c.fail(text)
		return
	}
	if text := c.client.user.CheckPatterns(spec.name, &spec.Metadata, c.argv); text != "" {
		c.fail(text)
		return
	}
	if spec.keyCommand == command.Watch {
		a.N = command.BoolToInt(!h.tx.watching) // 1 for the first WATCH, which clears earlier watches
		h.tx.watching = true
	}
	if spec.keyCommand.RunAll == nil && spec.LastKey(len(c.argv)) == spec.First && spec.keyCommand.Fold != command.List {
		h.submitOnKey(c, c.argv[spec.First])
		return
	}
	waits := spec.waits(c.argv)
	if from, to := spec.CountedKeys(c.argv); spec.ReadsStreams() && to == from+1 && !waits {
		h.submitOnKey(c, c.argv[from])
		return
	}
	p, text := step.NewStatement(spec.keyCommand, c.argv, a, c.client.DB)
	if text != "" {
		c.fail(text)
		return
	}
	op := step.OpMultiKey
	if waits {
		op, c.client.wait = step.OpBlocking, waiting
	}
	c.submit(op, nil).Statements = []step.Statement{p}
}

// submitOnKey submits a parsed single-key command.
func (h *keyHandler) submitOnKey(c *call, key []byte) {
	in := c.submit(step.OpCommand, key)
	in.Cmd, in.Args = c.spec.keyCommand, h.args
	in.MayStream = !c.replies.at(c.requests.seq).suppress
}

// waits reports whether an invocation blocks if it finds nothing.
func (c *commandSpec) waits(argv [][]byte) bool {
	return c.keyCommand != nil && (c.keyCommand.Blocks() || c.ReadsStreams() && c.keyCommand.WaitsForEntries(argv))
}

// newStatement parses a command into a statement of a transaction. text is the error reply, or "".
func (h *keyHandler) newStatement(spec *commandSpec, argv [][]byte, db kv.DB, databases int) (stmt step.Statement, text string) {
	if text = spec.keyCommand.ParseArgs(argv, &h.args, databases); text != "" {
		return stmt, text
	}
	return step.NewStatement(spec.keyCommand, argv, &h.args, db)
}
