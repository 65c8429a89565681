package script

import (
	"cmp"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv"
)

// This file runs the commands that a script calls.

// Host runs the commands without keys, such as TIME, SELECT and KEYS. Package resp implements it with the
// handlers that also serve clients.
type Host interface {
	// Run runs an admitted command in the database db, and returns the database that is selected afterwards.
	// It changes nothing but the store, because the script may be restarted or killed. Any other change, such
	// as a message, is left to effect, which may be nil. MIGRATE, which needs its target's reply, is the
	// exception: see command.Store.RequireExactRun.
	Run(store command.Store, db kv.DB, row *spec.Row, argv [][]byte) (reply command.Reply, selected kv.DB, effect func())
}

const errNoCluster = "ERR Can not run script on cluster, 'no-cluster' flag is set."

// maxDenials limits the ACL denials that one run records.
const maxDenials = 1024

// initialRules returns the rules for the first command of a run.
func (c *Call) initialRules() command.Rules {
	rules := c.Rules
	rules.InScript, rules.ReadOnly = true, !c.Writes()
	rules.OverMaxMemory = rules.OverMaxMemory && !c.Script.allowOOM
	rules.OneSlot = rules.OneSlot && !c.Script.crossSlot
	return rules
}

// runCommand runs a command and updates the statistics. size is the number of value bytes that it
// processed.
func (r *execution) runCommand(argv [][]byte) (reply command.Reply, size int) {
	row := r.rules.Names.Lookup(argv)
	refusal := r.rules.Admit(row, argv)
	if refusal.Reason == command.NoPermission && len(r.call.Denied) < maxDenials {
		r.call.Denied = append(r.call.Denied, Denied{refusal.Denied, refusal.Text})
	}
	if refusal.Reason == command.Admitted {
		reply, size = r.runAdmitted(row, argv)
	} else {
		reply = command.Reply{Kind: command.Error, Text: r.refusalText(refusal, argv)}
	}
	r.call.Counts.add(row, refusal.Reason != command.Admitted, &reply)
	return reply, size
}

func (r *execution) runAdmitted(row *spec.Row, argv [][]byte) (reply command.Reply, size int) {
	if row.Is(spec.Write) {
		r.rules.OverMaxMemory = false // as in Redis, a script that has begun to write may finish
	}
	if c := command.Of(row); c != nil {
		if row.OnCollection() && !r.call.Monitored {
			r.args.reclaimText() // nothing keeps the arguments after the call
		}
		return r.store.Do(c, argv, r.db)
	}
	if r.call.Host == nil {
		return command.Reply{Kind: command.Error, Text: refusalTexts[command.NotInScripts]}, 0
	}
	var effect func()
	argv = slices.Clone(argv) // the effect may keep it
	if reply, r.db, effect = r.call.Host.Run(r.store, r.db, row, argv); effect != nil {
		r.call.Effects = append(r.call.Effects, effect)
	}
	if reply.Kind == command.Verbatim && !r.resp3 {
		reply.Kind, reply.Bytes = command.Bulk, reply.Bytes[len("txt:"):]
	}
	return reply, len(reply.Bytes)
}

// These errors are worded as in Redis.
var (
	refusalTexts = map[command.Reason]string{
		command.WrongArity:      "ERR Wrong number of args calling Redis command from script",
		command.NotInScripts:    "ERR This Redis command is not allowed from script",
		command.WritesForbidden: "ERR Write commands are not allowed from read-only scripts.",
		command.CrossSlot:       "ERR Script attempted to access keys that do not hash to the same slot",
	}
	denialTexts = [...]string{
		acl.DeniedCommand: "can't run this command or subcommand",
		acl.DeniedKey:     "can't access at least one of the keys mentioned in the command arguments",
		acl.DeniedChannel: "can't publish to the channel mentioned in the command",
	}
)

func (r *execution) refusalText(refusal command.Refusal, argv [][]byte) string {
	switch refusal.Reason {
	case command.UnknownCommand:
		text := strings.TrimSpace("ERR Unknown Redis command called from script " + r.rules.Names.Modules.Remedy(argv))
		return cmp.Or(spec.MissingError(argv), text)
	case command.NoPermission:
		return "ERR The user executing the script " + denialTexts[refusal.Denied]
	}
	return cmp.Or(refusal.Text, refusalTexts[refusal.Reason])
}

// checkPermission reports whether argv is a valid command, and whether the script's user may run it.
func (r *execution) checkPermission(argv [][]byte) (valid, allowed bool) {
	rules := command.Rules{User: r.rules.User}
	reason := rules.Admit(spec.Names{Modules: r.rules.Names.Modules}.Lookup(argv), argv).Reason
	return reason != command.UnknownCommand && reason != command.WrongArity, reason != command.NoPermission
}

// FailedWith reports whether an error reply is the script's own, which leaves its changes in place. Any other
// error means that the store has discarded the run, so Effects must not be applied.
func (c *Call) FailedWith(text string) bool { return text == c.failure }
