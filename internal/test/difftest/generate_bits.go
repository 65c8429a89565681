package difftest

import "strconv"

// fields returns BITFIELD operations.
func (g *generator) fields() (words []string) {
	for range g.rng.Intn(4) {
		kind := g.pick("u1", "u8", "i8", "i5", "u63", "i64", "i64", "u16", "u64", "i65", "i0", "x", "")
		at := strconv.Itoa(g.rng.Intn(60))
		if g.rng.Intn(4) == 0 {
			at = g.pick("#0", "#1", "#3", "#", "-1", "x", "4294967296", "#9223372036854775807")
		}
		switch g.rng.Intn(5) {
		case 0, 1:
			words = append(words, g.cased("GET"), kind, at)
		case 2:
			words = append(words, g.cased("SET"), kind, at, g.number())
		case 3:
			words = append(words, g.cased("INCRBY"), kind, at, g.number())
		case 4:
			words = append(words, g.cased("OVERFLOW"), g.pick("WRAP", "sat", "SAT", "FAIL", "nope"))
		}
	}
	return words
}

// bit returns a bit offset. It avoids offsets that exceed the maximum value size of only one side.
func (g *generator) bit() string {
	if g.rng.Intn(6) == 0 {
		return g.pick("x", "", "-1", "1.0", "4294967296", "9223372036854775807")
	}
	return strconv.Itoa(g.rng.Intn(100))
}

// bitRange returns up to three range arguments.
func (g *generator) bitRange() []string {
	all := []string{g.offset(), g.offset(), g.cased(g.pick("BYTE", "BIT", "BIT", "FOO"))}
	return all[:g.pickInt(0, 1, 2, 2, 3, 3)]
}
