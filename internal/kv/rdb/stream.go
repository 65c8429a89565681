package rdb

import "github.com/distributedstorage/ds/internal/kv"

func init() {
	codecs[kv.TypeStream] = codec{writeBuffered: (*Writer).writeStream, encodeBuffered: encodeStreamPayload}

	add := func(code byte, l layout, read func(*memberDecoder)) {
		types[code] = keyType{layout: l, kind: kv.TypeStream, read: read, readsAll: true}
	}
	add(15, "(ss)lll(sll(gel)(se(g)))", streamReader(streamPlain))
	add(19, "(ss)llllllll(slll(gel)(se(g)))", streamReader(streamCounters))
	add(21, "(ss)llllllll(slll(gel)(see(g)))", streamReader(streamActiveTimes))
	add(26, "(ss)llllllll(slll(gel)(see(g)))ll(s(sll))ll", streamReader(streamProducers))
	add(27, "(ss)llllllll(slll(gel)(see(g))(g))ll(s(sll))ll", streamReader(streamReleased))
}
