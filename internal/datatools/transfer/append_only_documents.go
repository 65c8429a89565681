package transfer

import (
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// deletionReplay makes JSON.DEL treat a document's last member as the writer of the append-only files did.
type deletionReplay struct {
	emptiedRoot dump.EmptiedRoot
	isGuess     bool // and the operator has yet to be told
}

// newDeletionReplay returns the behavior for files that name no version. That includes the store's own base, to which
// any Redis may have appended. Only versions before 7 have no incremental file.
func newDeletionReplay(files []string) deletionReplay {
	if len(files) == 1 && !strings.HasSuffix(files[0], ".incr.aof") {
		return deletionReplay{emptiedRoot: dump.RootIsKept}
	}
	return deletionReplay{emptiedRoot: dump.RootIsDeleted, isGuess: true}
}

// learnOrigin takes the writer of a file's dump.
func (d *deletionReplay) learnOrigin(origin rdb.Origin) {
	if origin.Version != "" {
		*d = deletionReplay{emptiedRoot: dump.EmptiedRootOf(origin)}
	}
}

// translate returns the command for the store.
func (d *deletionReplay) translate(words []string, note func(string)) []string {
	// Redis logs that command only if it has stored the document. An emptied root must not prevent that here, although
	// the base may name version 7 and the commands be those of version 8, after an upgrade.
	if dump.CreatesDocument(words) {
		return words[:len(words)-1]
	}
	if d.isGuess && dump.DeletesMembers(words) {
		d.isGuess = false
		note("the append-only files name no version, so JSON.DEL deletes a document with its last member, as in Redis 8; " +
			"if an earlier Redis or Valkey wrote them, run BGREWRITEAOF there, and import them again")
	}
	return d.emptiedRoot.Translate(words)
}
