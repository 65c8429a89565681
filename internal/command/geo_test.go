package command

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

// These searches missed members in earlier versions of Redis: see its issues 3266, 3631 and 10018.
func TestGeoSearchReports(t *testing.T) {
	newPagedKeyspace(t, inMemory).expectReplies(`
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
	*pagedKeyspace
	read int
}

func (p *pageCounter) ReadPages(r *tree.Reader) {
	p.read += len(r.Missing)
	p.pagedKeyspace.ReadPages(r)
}

func TestGeoSearchReadsOnlyItsRanges(t *testing.T) {
	cfg := tree.Config{PageBytes: 256, BufferBytes: 128, CheckpointBytes: 200, CheckpointChanges: 8, MaxRecordBytes: 2000, MaxDirtyNodes: 600, Work: 1 << 20, CacheBytes: 1 << 20}
	s, rng := newPagedKeyspace(t, cfg), rand.New(rand.NewPCG(1, 0))
	words := []string{"geoadd", "g", "13.4", "52.5", "berlin"}
	for i := range 5000 {
		words = append(words, fmt.Sprint(rng.Float64()*360-180), fmt.Sprint(rng.Float64()*100-50), fmt.Sprint(i))
	}
	s.do(words...)
	s.dropCache(cfg)
	host, q := &pageCounter{pagedKeyspace: s}, geoQuery{form: aroundMember}
	e := &Env{Trees: &tree.Reader{Cache: s.cache, Host: host}}
	reply := q.run(new(s.records["g"]), nil, [][]byte{[]byte("berlin"), []byte("100"), []byte("km")}, e)
	if got := formatAggregate(reply); got != "[berlin]" || host.read == 0 || host.read > 50 || len(s.pages) < 500 {
		t.Errorf("the search found %s, and read %d of %d pages", got, host.read, len(s.pages))
	}
}
