package types

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
)

func TestEveryCommandOfATypeHasAHandler(t *testing.T) {
	for _, row := range spec.All() {
		if row.OnCollection() && row.HasKeys() && command.Of(row) == nil {
			t.Errorf("%s has a row in spec/commands.txt, but no package that types.go imports registers it", row.Name)
		}
	}
}
