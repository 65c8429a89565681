package kv

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// A release runs every store of its format level, so that level must never gain a type or need a later
// format. Add a row when a release freezes a level, and never change one.
func TestReleasedLevelsAreFrozen(t *testing.T) {
	type frozen struct {
		release                    string
		protocol                   uint16
		serverFormat, routerFormat int
		types                      uint16 // bit n is set if the level adds Type n
	}
	for level, want := range []frozen{
		{"0.1.0", 5, 1, 2, 0b00_0000_0001},
		{"0.3.0", 8, 3, 4, 0b00_1111_1110},
		{"0.5.0", 10, 4, 5, 0b11_0000_0000},
		{"0.6.0", 12, 5, 6, 0b100_0000_0000},
		{"0.7.0", 13, 6, 7, 0},
	} {
		traits := FormatLevel(level).Traits()
		got := frozen{traits.Release, traits.Protocol, traits.ServerFormat, traits.RouterFormat, 0}
		for typ := range Types {
			if typ.traits().level == FormatLevel(level) {
				got.types |= 1 << typ
			}
		}
		require.Equal(t, got, want)
	}
}
