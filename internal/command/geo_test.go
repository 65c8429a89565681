package command_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
)

// These searches missed members in earlier versions of Redis: see its issues 3266, 3631 and 10018.
func TestGeoSearchReports(t *testing.T) {
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		geoadd a -8 -8.8 first 18 12.8 second 23 -25.78 third -31 32.0878 fourth 41 40 fifth → 5 (new zadd)
		georadius a 1 2.2 20000 km store out → 5 (new georadiusstore)
		geoadd b -78.45 38.13 x → 1
		georadius b 72.8 19.13 50000 km → [x]
		geoadd c -0.15307903289794921875 85 n1 0.3515625 85.00019260486917005437 n2 → 2
		geodist c n1 n2 → 4891.9380
		georadiusbymember c n1 4891.94 m → [n1 n2]
		geosearchstore out none frommember n1 byradius 1 m → 0 (del)`)
}

// pageCounter is a tree.Host that counts the pages it supplies.
type pageCounter struct {
	*keyspace.Paged
	read int
}

func (p *pageCounter) ReadPages(r *tree.Reader) {
	p.read += len(r.Missing)
	p.Paged.ReadPages(r)
}

func TestGeoSearchReadsOnlyItsRanges(t *testing.T) {
	cfg := tree.Config{PageBytes: 256, BufferBytes: 128, CheckpointBytes: 200, CheckpointChanges: 8, MaxRecordBytes: 2000, MaxDirtyNodes: 600, Work: 1 << 20, CacheBytes: 1 << 20}
	s, rng := keyspace.NewPaged(t, cfg), rand.New(rand.NewPCG(1, 0))
	words := []string{"geoadd", "g", "13.4", "52.5", "berlin"}
	for i := range 5000 {
		words = append(words, fmt.Sprint(rng.Float64()*360-180), fmt.Sprint(rng.Float64()*100-50), fmt.Sprint(i))
	}
	s.Do(words...)
	s.DropCache(cfg)
	host := &pageCounter{Paged: s}
	e := &command.Env{Trees: &tree.Reader{Cache: s.Cache, Host: host}}
	reply := keyspace.RunOn(new(s.Records["g"]), "georadiusbymember_ro g berlin 100 km", e)
	if got := keyspace.Format(reply); got != "[berlin]" || host.read == 0 || host.read > 50 || len(s.Pages) < 500 {
		t.Errorf("the search found %s, and read %d of %d pages", got, host.read, len(s.Pages))
	}
}
