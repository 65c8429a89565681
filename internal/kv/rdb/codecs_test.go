package rdb

import (
	"maps"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

func TestEveryTypeHasACodec(t *testing.T) {
	readers := slices.AppendSeq(slices.Collect(maps.Values(types)), maps.Values(moduleTypes))
	for kind := range kv.Types {
		kind = kind.Visible()
		if c := codecs[kind]; c.code == 0 && c.encode == nil && (c.writeBuffered == nil || c.encodeBuffered == nil) {
			t.Errorf("the type %s has no row in codecs", kind)
		}
		if !slices.ContainsFunc(readers, func(k keyType) bool { return k.kind == kind }) {
			t.Errorf("the type %s has no row in types or moduleTypes", kind)
		}
	}
}
