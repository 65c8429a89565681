package resp

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
)

// A new store withholds its data until it knows that its archive is not that of another store: see health.NewStore.
// dsctl must be able to restore it meanwhile. But nobody gets a dump, which would be empty and replace a good one.

// NewStoreHost is called only with CheckNewStore.
type NewStoreHost interface {
	// NewStoreRefusal returns the error for a command on data, or "" if the store has just begun to serve.
	NewStoreRefusal() string
	// RecordRestore stores whether a restore is unfinished, unless the store has just begun to serve.
	RecordRestore(isUnfinished bool)
}

// dsctl gives a connection these names before the first write of a restore, and after the last. A command for that
// purpose would need a further permission.
const RestoreName, RestoredName = "dsctl-restore", "dsctl-restored"

// marksRestore reports whether a command tells a new store of the beginning or the end of a restore.
func (c *clientState) marksRestore(cmd *commandSpec, argv [][]byte) bool {
	return c.checks&CheckNewStore != 0 && cmd.name == "client|setname" && len(argv) == 3 &&
		(string(argv[2]) == RestoreName || string(argv[2]) == RestoredName)
}

var dumpCommands = []string{"save", "bgsave", "sync"}

// seesNewStore reports whether the store withholds its data from the client.
func (c *clientState) seesNewStore() bool { return c.checks&CheckNewStore != 0 && c.Name != ToolName }

// isWithheld reports whether a new store keeps a command from running. Call it only with CheckNewStore. Pub/sub needs
// no data, and most subscribers would not try again.
func (p *prechecker) isWithheld(cmd *commandSpec, argv [][]byte) bool {
	takesSnapshot := cmd.name == "ds|snapshot" && len(argv) > 2 && command.EqualFold(argv[2], "all")
	if takesSnapshot || slices.Contains(dumpCommands, cmd.name) {
		return true
	}
	return p.client.seesNewStore() && cmd.usesData() && !cmd.Is(spec.Channel|spec.Channels)
}

// awaitsArchiveCheck reports whether the command waits. A question for the role does, because some clients keep the
// answer. So does a restore, which concerns only a store that turns out to be new.
// Call it only with CheckNewStoreWait.
func (p *prechecker) awaitsArchiveCheck(cmd *commandSpec, argv [][]byte) bool {
	if cmd == nil || !p.client.authenticated {
		return false
	}
	asksRole := cmd.name == "info" || cmd.name == "role"
	return p.isWithheld(cmd, argv) || asksRole && p.client.seesNewStore() || p.client.marksRestore(cmd, argv)
}
