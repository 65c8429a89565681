// Package search implements the indexer, the child process that answers FT.* for a router. It is a client of the
// store, and its indexes are a cache: each row remembers the version of its key, and no row is durable.
//
// A search returns the state of one moment between its call and its reply, or an error. That moment is a cut, which
// the indexer requests after the search has arrived. Three kinds of goroutines take part:
//
//   - The intake (intake.go) asks the store for the changes up to a cut, and adds them to the backlog of each index.
//     It never waits for an index.
//   - The worker of an index (worker.go) is the only writer of its rows. It applies the backlog, and reads the
//     documents that came without a value. When the rows equal a cut, it takes a read lock for each request that may
//     use that cut. So no request can lose a race against further changes.
//   - A request (query.go) evaluates its query under that lock, releases it, and reads its hits (hits.go). If a
//     hit has left the version of the cut, the request starts again with a new cut (neighbors.go). Hits beyond
//     the shared memory wait on the shelf (reply_shelf.go), and so does the reply until it is read (reply_output.go).
//
// An aggregation (aggregate.go) is such a request. It runs its steps under the lock until one needs a document, and the
// others after it has read the remaining hits. A cursor is its finished reply (cursor.go). A hybrid search is an
// aggregation whose two queries run under that lock, so they see one cut.
//
// After any break, the worker compares the rows' versions with a listing, and reads the keys that differ
// (comparison.go). That one mechanism builds a new index, and repairs one after a failover, a flush, an overflow
// or the loading of saved rows (saved_rows.go).
//
// Package engine implements the rows and the queries, and package control the decisions about cuts and memory.
//
// # Decisions
//
// The core logs the writes to indexed prefixes (internal/coord/rounds/document_changes.go has the rules). The price
// of a cut is a round trip for each batch of searches. A cut orders writes by their versions, so it may have a
// pipeline's later write without an earlier one to another key, as a crash may. Rejected: the archive's feed, which
// has one reader, cuts once a second and delivers raw pages; holding back pipelines until each cut, with which
// writers would wait for the indexer.
//
// The log has the value of each document that needs no page. The indexer reads the others after the cut, which is
// unusable if one of them has changed again. A key to which that happens twice is then read inside the transaction
// that places the cut (control.BusyKeys). The price is that saturating writers of thousands of paged documents can
// starve an index's searches. So can those of smaller ones, if the log fills with values between two cuts. The keys
// of a bulk update do not become busy, because reading some of them with each cut delays the others.
//
// With --search-holds-writers, a search that is behind asks the router to hold those writers (holds.go). The router
// rations the time (resp.HoldRation), so a stalled indexer can't prolong a hold. A connection is a heavy writer after
// a few writes during the hold. Rejected: holds by default, because writes are promised never to wait for an index;
// tracking who wrote the backlog, for which every write would pay.
//
// A rewrite replaces only the values that differ from the row's (engine/rewrite.go). Rejected: one digest for all
// values of a row, with which an indexed counter would have its texts tokenized again.
//
// An index's searches pause during a comparison. A write that a crashed router had sent to one server needs none,
// because it enters the log when it is copied to another. Rejected: ending the log whenever a server returns, which
// misses such a write if it surfaces later.
//
// A document that is damaged or too large fails the searches of its index (engine.Index.CheckComplete). Rejected:
// omitting it like one that does not fit the schema, because no client would notice that its result is incomplete.
//
// The indexer names its next expiry with each cut. Rejected: making the time of every cut durable, with which an
// idle store would write to its journal.
//
// The definitions are an ordinary hash with a reserved name (internal/command/reserved_key.go), so dumps, archives
// and standbys carry them unchanged. DBSIZE omits that key in the step that counts (internal/coord/rounds/count.go),
// and SWAPDB first copies it (internal/coord/swap_indexes.go). Rejected: rows in the journal, which every backup
// format would have to know; subtracting a separate EXISTS, which races with FT.CREATE; moving the key back after
// the swap, which a crash interrupts.
//
// Vectors, texts and token lists lie in one unlinked file, the shelf (shelf_file.go). Its pages are page cache, which
// no budget counts. The price is disk space that, unlike that of the saved rows, does not return when the disk fills
// up. Rejected: a larger share of the memory, which gives at most a factor of two.
//
// Package engine is the project's own. Rejected: bleve (see docs/dependencies.md); a graph index for vectors, which
// loses hits under a filter.
package search
