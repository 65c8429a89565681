package command_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
)

// doLine runs a command whose words are separated by single spaces.
func doLine(s *keyspace.Paged, line string) string {
	reply, _ := s.Do(strings.Split(line, " ")...)
	return reply
}

func TestSortedSetCommands(t *testing.T) {
	const abc = "zadd k 1 a 2 b 3 c → 3|"
	for _, script := range []string{
		abc + "zadd k ch 1 a 5 b 4 d → 2|zadd k gt ch 0 a 6 b → 1|zadd k xx incr 1 e → nil|zadd k lt incr 1 a → nil|zrange k 0 -1 withscores → [a 1 c 3 d 4 b 6]",
		"zadd k ch 1 a 2 a 1 a → 3|zrange k 0 -1 withscores → [a 1]|zadd k 2 a 1 a 2 b → 1|zrange k 0 -1 → [a b]|zadd new xx 1 a → 0|exists new → 0",
		abc + "sadd s b x → 2|zunion 2 k s aggregate count withscores → [a 1 c 1 x 1 b 2]|zinter 2 k s aggregate count aggregate max withscores → [b 2]",
		abc + "zadd j inf b → 1|zinterstore d 2 k j aggregate count weights 2 5 → 1|zscore d b → 7|zunionstore d 2 k j weights 2 5 aggregate count → 3|zmscore d a b → [2 7]",
		"zincrby k inf a → inf|zincrby k -inf a → ERR resulting score is not a number (NaN)|zscore k a → inf|zmscore k b a → [nil inf]",
		"zadd k 1 a x b → " + command.ErrNotFloat + "|zadd k nx 1 → " + command.ErrSyntax + "|zadd k 1 a 1 " + strings.Repeat("m", 1001) + " → " + command.ErrTooLong + "|zcard k → 0",
		"set k v → OK|zadd k x a → " + command.ErrNotFloat + "|zcount k x 1 → ERR min or max is not a float|zcard k → " + command.ErrWrongType + "|zunion 1 k x → " + command.ErrWrongType,
		abc + "zrank k c → 2|zrevrank k c withscore → [0 3]|zrank k x withscore → |zrank k x → nil|zcount k (1 3 → 2|zcount k 3 1 → 0|zcount k  +inf → 3",
		abc + "zrevrange k 0 1 → [c b]|zrange k (3 -inf byscore rev limit 1 5 → [a]|zrangebyscore k 1 3 limit -1 1 → []|zrangebyscore k 1 3 limit 1 -5 → [b c]",
		"zadd k 0 a 0 b 0 c → 3|zrangebylex k (a + → [b c]|zrevrangebylex k [b - → [b a]|zlexcount k + - → 0|zremrangebylex k - (c → 2|zlexcount k a b → ERR min or max not valid string range item",
		abc + "zrangebylex k [b (c → [b]|zrange k 0 1 limit 0 1 → ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX|zrevrange k 0 1 rev → " + command.ErrSyntax,
		abc + "zpopmin k → [a 1]|zpopmax k 0 → []|zpopmax k 5 → [c 3 b 2]|exists k → 0|zmpop 1 k min → ",
		abc + "zmpop 2 x k max count 2 → [k [[c 3] [b 2]]]|zmpop 1 k min count 0 → ERR count should be greater than 0|zremrangebyrank k 0 -1 → 1|exists k → 0",
		abc + "sadd s b d → 2|zunion 2 k s weights 1 10 withscores → [a 1 c 3 d 10 b 12]|zinter 2 k s aggregate min withscores → [b 1]|zdiff 2 k s → [a c]|zintercard 2 k k limit 2 → 2",
		abc + "expire k 10 → 1|zunionstore k 2 k k → 3|ttl k → -1|zscan k 0 → [0 [a 2 b 4 c 6]]|zrangestore k k 1 1 → 1|zrandmember k -2 withscores → [b 4 b 4]|zdiffstore k 2 k k → 0|exists k → 0",
		"zadd k inf a → 1|zunion 2 k k weights 1 -1 withscores → [a 0]|zinter 2 k k weights 1 0 aggregate min withscores → [a inf]|zdiff 1 k weights 1 → " + command.ErrSyntax,
	} {
		s := keyspace.NewPaged(t, keyspace.InMemory)
		for step := range strings.SplitSeq(script, "|") {
			line, want, _ := strings.Cut(step, " → ")
			if got := doLine(s, line); got != want {
				t.Errorf("%s: got %s, want %s", line, got, want)
			}
		}
	}
}

// randomZsetCommand returns a command on the keys a, b and c.
func randomZsetCommand(rng *rand.Rand) string {
	templates := []string{
		"zadd K" + strings.Repeat(" N M", 150), "zadd K gt ch N M N M", "zincrby K N M", "zrem K M M M", "zremrangebyscore K N N",
		"zremrangebyrank K N -N", "zpopmax K N", "zmpop 2 K K min", "zunionstore K 3 K K K weights 1 -1 0.5",
		"zinterstore K 2 K K aggregate max", "zdiffstore K 2 K K", "zrangestore K K N -1",
	}
	var line strings.Builder
	for _, c := range templates[max(0, rng.IntN(len(templates)+3)-3)] {
		switch c {
		case 'K':
			line.WriteByte("abc"[rng.IntN(3)])
		case 'N':
			fmt.Fprint(&line, rng.IntN(60))
		case 'M':
			fmt.Fprint(&line, "m", rng.IntN(300))
		default:
			line.WriteRune(c)
		}
	}
	return line.String()
}

// Both trees always have the same members: ZUNION reads byMember, and ZRANGE reads byScore.
func TestSortedSetTreesAgree(t *testing.T) {
	s := keyspace.NewPaged(t, tree.Config{
		PageBytes: 128, BufferBytes: 64, CheckpointBytes: 300, CheckpointChanges: 12, MaxRecordBytes: 1200, MaxDirtyNodes: 40, Work: 2000, CacheBytes: 1 << 20,
	})
	rng := rand.New(rand.NewPCG(1, 0))
	for range 600 {
		line := randomZsetCommand(rng)
		doLine(s, line)
		for _, key := range []string{"a", "b", "c"} {
			byMembers, byScores := doLine(s, "zunion 1 "+key+" withscores"), doLine(s, "zrange "+key+" 0 -1 withscores")
			if byMembers != byScores {
				t.Fatalf("after %.80s the trees of %s differ:\n%s\n%s", line, key, byMembers, byScores)
			}
		}
	}
}
