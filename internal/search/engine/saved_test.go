package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// sampleIndex has every kind of field and of row.
func sampleIndex() *Index {
	x := newIndex(jsonSchema)
	x.Put("a", jsonOf(1, `{"tag":["red"],"n":[1,2],"at":["1,2"],"title":"Running cats","body":["a dog","x"],"v":[1,2,3]}`))
	expiring := jsonOf(2, `{"tag":["Red, b"],"n":3,"title":"über","v":[[0,0,0],[1,1,1]]}`)
	expiring.Head.Expiry = 5000
	x.Put("b", expiring)
	x.Put("", jsonOf(3, `{}`))
	x.Put("c", jsonOf(4, `{"n":"x"}`))
	return x
}

func TestLoadFindsAllDamage(t *testing.T) {
	x := sampleIndex()
	saved := save(x)
	for i := range saved {
		if _, err := load(x.Definition(), saved[:i]); err == nil {
			t.Errorf("loaded the first %d of %d bytes", i, len(saved))
		}
		for _, bit := range []byte{1, 128} {
			damaged := slices.Clone(saved)
			damaged[i] ^= bit
			if _, err := load(x.Definition(), damaged); err == nil {
				t.Errorf("loaded an index with damage at offset %d", i)
			}
		}
	}
	if _, err := load(newIndex(hashSchema).Definition(), saved); !errors.Is(err, errOtherDefinition) {
		t.Errorf("loading for another definition: %v", err)
	}
}

func TestLoadReadsExactlyOneIndex(t *testing.T) {
	x := sampleIndex()
	saved := save(x)
	r := bytes.NewReader(append(slices.Clone(saved), "rest"...))
	loaded := must(Load(x.Definition(), fillFrom(r), math.MaxInt64, testRowBytes, nil))
	if r.Len() != len("rest") || !bytes.Equal(save(loaded), saved) {
		t.Errorf("%d bytes are left, or the index has changed", r.Len())
	}
	if _, err := Load(x.Definition(), fillFrom(bytes.NewReader(saved)), x.Memory()/2, testRowBytes, nil); !errors.Is(err, ErrTooLarge) {
		t.Errorf("loading above the limit: %v", err)
	}
}

func TestSavingInPiecesSurvivesChanges(t *testing.T) {
	const rows = 40
	x := newIndex("SCHEMA t TAG")
	put := func(key string, seq int) {
		x.Put(key, hashOf(uint64(seq), "t", fmt.Sprint(seq, ",", strings.Repeat("x", pieceBytes/10))))
	}
	for i := range rows {
		put(fmt.Sprint("k", i), i+1)
	}
	saver := x.NewSaver()
	first, _ := saver.AppendNext(nil)
	// The first and the last key exchange their rows. So one is saved twice, and the other not at all.
	x.Remove("k0")
	x.Remove("k39")
	put("k0", 100)
	put("k39", 101)
	second, more := saver.AppendNext(nil)
	var rest []byte
	for more {
		rest, more = saver.AppendNext(rest)
	}

	loaded := must(load(x.Definition(), slices.Concat(first, second, rest)))
	for query, want := range map[string]int{"*": rows - 1, "@t:{1}": 0, "@t:{100}": 1, "@t:{101}": 0} {
		if got := must(search(loaded, 0, query)).Total; got != want {
			t.Errorf("%s has %d hits, want %d", query, got, want)
		}
	}
	if v, _ := loaded.Version("k0"); v.Seq != 100 {
		t.Errorf("k0 has the version %v", v)
	}
	if _, err := load(x.Definition(), slices.Concat(first, rest)); !errors.Is(err, errDamaged) {
		t.Errorf("loading without one piece: %v", err)
	}
}

// Saved rows may meet a restored store, in which a sequence number stands for other content.
func TestRowIsConfirmedOnlyByItsSequenceAndChecksum(t *testing.T) {
	x := newIndex("SCHEMA t TAG")
	x.Put("k", hashOf(5, "t", "x"))
	x.Put("unversioned", hashOf(0, "t", "x"))
	x = must(load(x.Definition(), save(x)))
	same := headOf(kv.TypeHash, 5)
	otherContent, rewritten := same, same
	otherContent.Checksum++
	rewritten.Version.Seq++
	require.Equal(t, x.Confirm("k", same), true)
	require.Equal(t, x.Confirm("k", otherContent), false)
	require.Equal(t, x.Confirm("k", rewritten), false)
	require.Equal(t, x.Confirm("unversioned", kv.Head{}), false) // the head of a change that must be read
}
