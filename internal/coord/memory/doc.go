// Package memory implements the pools that limit the large and medium values in the router's core.
//
// A claim that finds no room in a Pool waits in a queue that gives each client the same number of bytes
// (fair_queue.go). A transaction cannot hold a reservation, and takes a Turn in that queue instead.
//
// # Budgets of the router
//
// Waiting for a budget is safe because of what its holders wait for. Those of the core are in package rounds:
//
//	budget         holder                             waits for
//	large values   a round, a repair, a replay,       servers, the journal and pages; never another key
//	               the read of a snapshot's slice
//	               a reply, lent to the frontend      the spool
//	medium values  a read and its round               servers, the journal, pages and large values
//	transactions   the locks, values, writes and      keys, servers, the journal, a Turn and a larger
//	               reply of a transaction or script   grant; preemption breaks a deadlock
//	deliveries     a job that is being popped or      servers and the journal; only pops depend on it
//	               returned
//	               128 bytes per unconfirmed pop      its receipt; the job itself is only in the journal
//
// Those of the frontend are in internal/frontend/respserver:
//
//	budget         holder                             waits for
//	requests       a command that awaits its reply    the core
//	               a command that a pause holds       the end of the pause
//	               the start of an arriving command,  its client
//	               or of an open transaction
//	commands       a pending command                  the core
//	replies        an expected reply, or one behind   the core
//	               an earlier command
//	               an unread reply                    the spool
//	               a shared pub/sub message           the spool; its subscribers if that is half full
//
// Once the request budget is full, the rest of an arriving command goes to the spool, and so does a large open
// transaction. When either is complete, it gets a grant or the single overdraft, and so waits for no other client.
// A command with many keys needs the same for the memory of its statement.
//
// The remaining budgets have no queue for memory:
//
//	budget         holder                             waits for
//	request table  a hint                             its server; hints collapse into dirty flags
//	feed backlog   a change for a backup or a dump    its reader
//	caches         a record, a page, a fetched value  nothing; it is evicted
//	               a tracked key, its timer, a        nothing; it is invalidated or evicted
//	               compiled script
//	client state   a subscription, a watched key, a   nothing; a command that adds too much is refused
//	               blocking command, a prefix, a name
//	connections    a connection, a pinned script,     nothing; they count in the total, and a
//	and code       a function library                 connection beyond it is refused
//	indexer        the search process                 nothing; its share is set aside while it runs
//
// The budgets share one total (internal/coord/memory_total.go). The frontend's tables have shares of it
// (internal/frontend/respserver/memory_share.go).
//
// # Without the spool
//
// While the spool is full or frozen, unread replies wait for their clients. So do the claims behind them, and the
// commands on keys that such a claim keeps locked. Small claims go ahead (small_claims.go).
package memory
