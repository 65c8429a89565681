package migrate

import (
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
)

func TestEveryCollectionCanBeScanned(t *testing.T) {
	for stored := range kv.Types {
		kind := stored.Visible()
		if dump.ShapeOf(kind) != dump.Whole && dump.CommandsOf(kind).Scan == "" && readers[kind].scan == nil {
			t.Errorf("the type %s needs Scan in its row, or scan in its reader", kind)
		}
	}
}
