package raftnode

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A member recognizes another's release by its first frame, and refuses one that lacks the store's level.
func TestEarlierReleasesAreRefusedByLevel(t *testing.T) {
	firstFrames := [kv.NewestLevel + 1]frame{
		kv.LevelStrings:     {kind: kindLegacyStatus},
		kv.LevelCollections: messageFrame(kindMessage, &pb.Message{Context: []byte("token")}),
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
