package command

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

func TestEveryCollectionTypeHasARow(t *testing.T) {
	for typ := range kv.Types {
		row := dataTypes[typ]
		isComplete := row.ListMembers != nil && row.Build != nil && row.Snapshot != nil && row.Salvage != nil
		if typ != kv.TypeString && typ.Visible() == typ && !isComplete {
			t.Errorf("the row of the type %s is incomplete: see RegisterType", typ)
		}
	}
}
