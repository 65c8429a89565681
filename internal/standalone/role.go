package standalone

import (
	"bytes"
	"errors"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router/journal"
)

// A store that is loaded from Redis' files is a new one. It accepts writes, and the archive does not fence it. So it
// must never take the place of a standby or of a demoted store.

var (
	errNotPrimary = errors.New("the store is a standby or demoted, and an import would make it accept writes beside the primary: " +
		"keep it with --use-data store (DS_USE_DATA=store), or import into a new volume")
	errNewStandby = errors.New("a standby takes its keys from the archive: use an empty volume, or remove --standby (DS_STANDBY)")
)

// isReadOnlyStore reports whether the journal in a directory, or one of the servers, has another role than the
// primary's. It passes over a damaged journal, which the caller reports or has salvaged.
func isReadOnlyStore(journalDir string, servers serverFiles) (readOnly bool) {
	_, _ = journal.Inspect(journalDir, func(key, value []byte) error {
		if bytes.Equal(key, rows.StandbyKey) {
			row, _ := status.DecodeRoleRow(value)
			readOnly = row.Role != status.Primary
		}
		return nil
	})
	for _, volume := range servers {
		var layout placement.Layout
		layout.Decode(volume.Layout()) // a primary may have none
		readOnly = readOnly || layout.Role != placement.Primary
	}
	return readOnly
}
