package difftest

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// searchTemplates are the commands of RunSearches, in the notation of templates. A word that begins with @ is
// replaced afterwards; see searchProgram.argument.
//
// Redis orders equal distances, and equal weights with ALPHA, arbitrarily. So positions and the weights of
// the keys u:* are unique.
var searchTemplates = strings.Split(strings.TrimSpace(`
SORT|SORT|SORT_RO $list|$set|$zset ?LIMIT,$signed,$signed ?ASC|desc ?ALPHA|ALPHA|FOO
SORT $list|$set|$zset|$key ?ALPHA ?DESC ?LIMIT,$signed,$signed STORE l2|$key
SORT|SORT_RO $list|$set|$zset BY w:*|h:*->w|h:*->none|*|none:* ?DESC ?LIMIT,$signed,$signed ?GET,@pattern ?GET,@pattern
SORT $list|$set|$zset BY w:*|h:*->w ?DESC ?GET,@pattern ?LIMIT,$signed,$signed STORE l2|$key
SORT $list|$set|$zset ALPHA ?DESC +GET,@pattern ?STORE,l2
SORT unique BY u:* ALPHA ?DESC ?LIMIT,$signed,$signed ?GET,@pattern ?STORE,l2
SORT|SORT_RO l1|z1|none BY nosort ?DESC ?LIMIT,$signed,$signed ?GET,@pattern ?BY,w:*
SORT $set|$list BY nosort ?DESC ?LIMIT,$signed,$signed ?GET,@pattern STORE l2
RPUSH|LPUSH l1 +$member
SADD $set +$member
ZADD $zset +$rank,$member
MSET +@weight,$short|$short|$short|$short|$short|$short|@number
HSET @hash w $short ?name,$member
DEL @weight @hash
PFADD @sketch +@element
PFADD @sketch *@element
PFADD @sketch ?$member
PFCOUNT @sketch
PFCOUNT +@sketch
PFMERGE +@sketch
GET|GET|STRLEN @sketch
DEL @sketch
GEOADD @index ?NX|XX ?CH +@point,$member
GEOADD @index *@point,$member
GEOADD edges +@edge,$member
ZADD edges $score|1e18|-5|inf $member
GEOPOS|GEOHASH @index|edges +$member
GEODIST @index|edges $member $member ?@unit
GEORADIUS|GEORADIUS_RO edges @edge @distance @unit ?WITHCOORD
GEORADIUS|GEORADIUS_RO @index @point @distance @unit ?WITHCOORD ?WITHDIST ?WITHHASH ?@count ?ASC|DESC
GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO @index $member @distance @unit ?WITHDIST ?@count ?ASC|DESC
GEORADIUS @index @point @distance @unit ?@count ?DESC STORE g2|spare
GEORADIUSBYMEMBER @index $member @distance @unit ?@count ?STORE,g2 STOREDIST distances
GEOSEARCH @index @center @shape ?WITHCOORD ?WITHDIST ?WITHHASH ?@count ?ASC|DESC
GEOSEARCH @index ?@center ?@shape ?@center ?@shape ?ANY ?STOREDIST
GEOSEARCHSTORE g2|spare @index @center @shape ?@count ?DESC
GEOSEARCHSTORE distances @index @shape @center ?@count STOREDIST ?WITHDIST
ZRANGE g1|g2 0 -1 WITHSCORES
EXPIREAT @sketch|@index|l2 4000000000
EXPIRETIME|TYPE @sketch|@index|l2|spare
`), "\n")

// RunSearches is like RunCollections, for SORT, HyperLogLog and the geospatial commands.
func RunSearches(t *testing.T, addr string, programs, length int) (commands int) {
	theirs := StartRedis(t)
	for seed := range programs {
		t.Run(fmt.Sprintf("searches=%d", seed), func(t *testing.T) {
			p := searchProgram{collectionProgram: startProgram(t, addr, theirs, seed)}
			p.g.size, p.g.integers = min(p.g.size, 3000), seed%4 != 3
			if seed%3 == 1 {
				p.subscribe(pair{dial(t, addr), dial(t, theirs)})
			}
			p.call(exactly, "CONFIG", "RESETSTAT")
			p.fill()
			for p.commands < length*100/max(100, min(p.g.size, 1000)) {
				p.runPipeline()
			}
			if seed%3 == 0 {
				compareCounters(t, p.store, p.redis)
			}
			for _, key := range append([]string{"g1", "g2", "edges"}, collectionKeys...) {
				p.compareKey(key)
			}
			commands += p.commands
		})
	}
	return commands
}

// searchProgram is a collectionProgram that draws from searchTemplates.
type searchProgram struct {
	collectionProgram
	longitude, latitude float64 // most positions are near this one
	spread              float64 // in degrees
}

func (p *searchProgram) fill() {
	rng := p.g.rng
	p.longitude = []float64{0, 179.999, -180, rng.Float64()*360 - 180}[min(3, rng.Intn(8))]
	p.latitude = []float64{0, 84, -70, rng.Float64()*170 - 85}[min(3, rng.Intn(8))]
	p.spread = math.Pow(10, rng.Float64()*4-1.5)
	list := append(p.g.fill(), p.expand("MSET *@weight,$short"), p.expand("GEOADD g1 *@point,$member"))
	for i := range min(p.g.size, 50) {
		list = append(list, p.expand("HSET @hash w $short name $member"), p.expand(fmt.Sprintf("SET u:%d %x", i, rng.Int63())), p.expand(fmt.Sprint("SADD unique ", i)))
	}
	p.compareAll(list)
}

func (p *searchProgram) expand(template string) command {
	c := command{rule: exactly}
	for _, word := range p.g.expandCommand(template, exactly).words {
		c.words = append(c.words, p.argument(word)...)
	}
	if strings.HasPrefix(template, "Z") {
		c.rule = sameNumbers
	}
	return c
}

// argument returns random arguments for a word such as @point, and any other word as it is.
func (p *searchProgram) argument(word string) []string {
	g := p.g
	switch word {
	case "@pattern":
		word = g.pick("#", "#", "w:*", "h:*->name", "h:*->w", "h:*", "w:*->w", "h:*->", "*", "none", "", "**")
	case "@weight":
		word = "w:" + g.member()
	case "@hash":
		word = "h:" + g.member()
	case "@number":
		word = g.pick("1.5", "-1e3", "", " 1", "inf", "0x10", "1", "2", "3", g.pick("x", "1 ", "nan"))
	case "@sketch":
		word = g.pick("p1", "p1", "p2", "p3", "p4", "p5", g.pick("p2", "p3", "p4", "l1", "u:0"))
	case "@element":
		word = strings.Repeat("e", g.rng.Intn(20)) + strconv.Itoa(g.rng.Intn(100_000))
	case "@index":
		word = g.pick("g1", "g1", "g1", "g1", "g1", "g1", "g2", g.pick("g2", "none", "l1"))
	default:
		return p.geoArgument(word)
	}
	return []string{word}
}

func (p *searchProgram) geoArgument(word string) []string {
	g := p.g
	switch word {
	case "@point":
		longitude := math.Remainder(p.longitude+g.rng.NormFloat64()*p.spread, 360)
		latitude := p.latitude + g.rng.NormFloat64()*p.spread
		if math.Abs(latitude) > 85 {
			latitude = g.rng.Float64()*170 - 85
		}
		return []string{fmt.Sprint(longitude), fmt.Sprint(latitude)}
	case "@edge":
		return []string{g.pick("0", "180", "-180", "179.9999999", "13", "-90", g.pick("180.1", "x", "inf")), g.pick("0", "85.05112878", "-85.05112878", "85", "-0", g.pick("86", ""))}
	case "@unit":
		word = g.pick("km", "KM", "km", "km", "mi", "mi", "m", g.pick("ft", "ft", "kmx"))
	case "@distance":
		if word = fmt.Sprint(g.rng.ExpFloat64() * p.spread * 100); g.rng.Intn(10) == 0 {
			word = g.pick("0", "-1", "x", "50000", "inf", "5000", "1e-9")
		}
	case "@count":
		return []string{"COUNT", g.argument("$count"), "ANY"}[:2+g.rng.Intn(2)]
	case "@center":
		return p.expand(g.pick("FROMMEMBER $member", "FROMLONLAT @point")).words
	case "@shape":
		return p.expand(g.pick("BYRADIUS @distance @unit", "BYBOX @distance @distance @unit")).words
	}
	return []string{word}
}

// runPipeline generates and compares up to twenty commands, sometimes as a transaction.
func (p *searchProgram) runPipeline() {
	var list []command
	transaction := p.g.rng.Intn(6) == 0
	for range 1 + p.g.rng.Intn(20) {
		c := p.expand(p.g.pick(searchTemplates...))
		switch n := p.g.rng.Intn(30); {
		case n == 0 && !transaction && !slices.Contains(c.words, "BY") && !slices.Contains(c.words, "STOREDIST"):
			c.words = append(c.words[:1+p.g.rng.Intn(len(c.words))], p.g.pick("FOO", "COUNT", "STORE", "GET", "LIMIT"))
		case n < 4:
			p.wrapInScript(&c)
		}
		list = append(list, c)
	}
	p.comparePipeline(list, transaction)
	p.compareDistances()
}

// compareDistances compares the scores of STOREDIST, to twelve digits. Their last digits depend on the
// implementation of sine and arcsine.
func (p *searchProgram) compareDistances() {
	ask := []command{{words: []string{"ZRANGE", "distances", "0", "-1", "WITHSCORES"}}}
	got, want := p.exchange(p.store, ask)[0], p.exchange(p.redis, ask)[0]
	if !equalTrees(got, want, func(a, b string) bool {
		x, err1 := strconv.ParseFloat(a, 64)
		y, err2 := strconv.ParseFloat(b, 64)
		return err1 == nil && err2 == nil && math.Abs(x-y) <= 1e-12*y
	}) {
		p.t.Fatalf("distances\nstore %.500q\nredis %.500q", got, want)
	}
}
