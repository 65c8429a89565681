package raftnode

import (
	"io"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// A member recognizes another's release by its first frame, and refuses one that lacks the store's level.
func TestEarlierReleasesAreRefusedByLevel(t *testing.T) {
	firstFrames := [kv.NewestLevel + 1]frame{
		kv.LevelStrings:     {kind: kindLegacyStatus},
		kv.LevelCollections: messageFrame(kindMessage, &pb.Message{Context: []byte("token")}),
		kv.LevelDocuments:   messageFrame(kindMessage, &pb.Message{Context: []byte("token"), Index: new(uint64(2))}),
		kv.LevelSites:       messageFrame(kindMessage, &pb.Message{Context: []byte("token"), Index: new(uint64(3))}),
		kv.NewestLevel:      offerFrame("token"),
	}
	x := newTestGroup(t)
	for n := range x.hosts {
		x.start(n)
	}
	for stored := kv.LevelCollections; stored <= kv.NewestLevel; stored++ {
		x.write(string(rows.LevelKey(stored)))
		member := x.hosts[0]
		require.Eventually(t, "the level", func() bool { return member.journal.Level() == stored })
		for supported, f := range firstFrames {
			_, level, _ := decodeOffer(f)
			require.Equal(t, level, kv.FormatLevel(supported))
			s := session{m: member.Member, level: level}
			require.Equal(t, s.checkRelease() != nil, level < stored)
		}
	}
}

// Releases up to 0.4.0 send no offer when they fence a router after --alone.
func TestRefusalWithoutOfferFences(t *testing.T) {
	x := newTestGroup(t)
	for n := range x.hosts {
		x.start(n)
	}
	x.write(string(rows.LevelKey(kv.LevelCollections)))
	stale := x.hosts[0]
	require.Eventually(t, "the level", func() bool { return stale.journal.Level() == kv.LevelCollections })
	left := *x.hosts[2].hello.Load()
	x.stop(2)

	fencing := frame{kindRefusal, []byte("stale")}.append(helloFrame(left).append(nil))
	require.Eventually(t, "the fence", func() bool {
		conn := require.Dial(t, x.addresses[0])
		defer conn.Close()
		if open, err := link.Open(conn, link.Caller, stale.cfg.Secret, false, handshakeTimeout); err == nil {
			_, _ = open.Write(fencing) // a failed attempt is repeated
			_, _ = io.Copy(io.Discard, open)
		}
		return stale.refused.Load()
	})
}
