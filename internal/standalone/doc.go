// Package standalone runs a router and its servers in one process, with their data in one directory. It is
// behind dsctl dev, and behind the redis-server of the one-container image.
//
// The one-container store has one server. A second replica on the same disk would double the cost, and be
// lost with the first.
//
// The servers' links have no socket (link.Local). The router's port stays open for servers in other processes.
//
// After a sync of a millisecond or more, another goroutine may write the replies, so that they overlap with the next
// sync (internal/router/step.go, internal/server/group_commit.go). Rejected: doing so after every sync, because on a
// local disk the wake-up costs more than it saves.
//
// An import (import.go), which package volume decides on, loads Redis' data into a private store. For append-only
// files, that store's clock is set back, or a key would expire before the command that renews it. Rejected: rewriting
// each expiry, which needs a rule for every command and a second pass.
//
// A salvage (salvage.go) works on files, before any port opens. The keys come either from the server's files
// or from the dump. Rejected: filling the gaps from the dump, which revives deleted keys.
//
// A salvage uses the dump if the server's files have gaps, and lack one of its keys or a part of one of its
// collections. After a clean stop it tolerates 1% of missing keys. It ignores a dump with less than half as
// many keys as the files. Users, settings and functions come from the journal in both cases. A standby or
// a demoted store is never replaced from a dump (role.go).
//
// A backup that is unpacked over a used volume leaves later files beside its own. The inventory of the nodes'
// files (inventory.go) reveals that. If the backup is of a stopped store, its inventory is exact, and the start
// sets the other files aside (unpacked_backup.go). Any other backup is served only if the nodes' files agree.
// Otherwise the start refuses a salvage, and offers the backup's dump (damage.go). Rejected: finding the
// leftovers by their times or their contents, which a slow copy of a running volume has too.
//
//test:slowrace
package standalone
