package journal

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/test/require"
)

const smallestBallast = ballastTables*minMemTable + probeBytes

// overwriteRow writes one row several times, as the committer would.
func overwriteRow(t *testing.T, j *Journal, times, bytes int) {
	t.Helper()
	for range times {
		batch := j.db.NewBatch()
		require.NoError(t, batch.Set([]byte{corePrefix, 'r'}, []byte(strings.Repeat("v", bytes)), nil))
		require.NoError(t, j.runUntilFailure(func() error { return j.writeBatch(batch, pebble.Sync) }))
	}
}

func TestBallastGrowsWithTheWrites(t *testing.T) {
	o := Options{FS: newSmallDisk(1 << 40), GrowBallast: true}
	j := openWith(t, o)
	if j.CheckCapacity() == 0 || j.ballast.size != smallestBallast {
		t.Fatalf("an empty journal has no capacity, or a ballast of %d bytes", j.ballast.size)
	}
	overwriteRow(t, j, 1, minMemTable*5/4)
	if j.ballast.size < ballastTables*minMemTable*5/4 {
		t.Fatalf("after a large batch the ballast has %d bytes", j.ballast.size)
	}
	overwriteRow(t, j, 8, minMemTable/2)
	if j.CheckCapacity() == 0 || j.ballast.size < 2*smallestBallast {
		t.Fatalf("a busy journal has no capacity, or a ballast of %d bytes", j.ballast.size)
	}
	grown := j.ballast.size
	closeNow(t, j)
	j = openWith(t, o)
	if j.ballast.target != grown {
		t.Errorf("a restart changes the target from %d to %d bytes", grown, j.ballast.target)
	}
	closeNow(t, j)
}

// The journal writes more than its ballast holds, and less than a memtable.
//
//test:large
func TestSmallBallastCoversAFullDisk(t *testing.T) {
	d := newSmallDisk(1 << 40)
	o := Options{FS: d, GrowBallast: true}
	j := openWith(t, o)
	d.fillExcept(0)
	overwriteRow(t, j, 120, 100<<10)
	closeNow(t, j)
	d.fillExcept(0)
	closeNow(t, openWith(t, o))
}
