package resp

import (
	"bytes"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// framedInput is an input with the positions at which its commands and its units end.
type framedInput struct {
	bytes           []byte
	commands, units []int
}

func drawFramedInput(rng *rand.Rand) (in framedInput) {
	add := func(command []byte) {
		in.bytes = append(in.bytes, command...)
		in.commands = append(in.commands, len(in.bytes))
	}
	addWord := func(words ...string) {
		word := words[rng.Intn(len(words))]
		add([][]byte{encodeCommand(word), []byte(word + "\r\n")}[rng.Intn(2)])
	}
	addAny := func() {
		decoy := strings.Repeat("*1\r\n$4\r\nEXEC\r\n", 1+rng.Intn(1<<rng.Intn(12)))
		kinds := append(randomCommands(rng, 3), encodeCommand("SET", "multi", decoy), encodeCommand(decoy), []byte("\r\n"))
		add(kinds[rng.Intn(len(kinds))])
	}
	for range 60 {
		if rng.Intn(4) == 0 {
			addWord("MULTI", "multi")
			for range rng.Intn(5) {
				addAny()
			}
			addWord("EXEC", "Discard", "reset")
		} else {
			addAny()
		}
		in.units = append(in.units, len(in.bytes))
	}
	return in
}

// A Framer may start at any byte, also within a command that its session skips.
func TestFramerFindsTheEndsOfUnits(t *testing.T) {
	for seed := range require.Seeds(t, int64(300)) {
		rng := rand.New(rand.NewSource(seed))
		in, r := drawFramedInput(rng), newRig(func(l *Limits) { l.MaxCommand = 10_000 })
		taken := rng.Intn(len(in.bytes))
		fed := max(0, taken-rng.Intn(2)*rng.Intn(5000))
		r.feed(bytes.Clone(in.bytes[:fed]))
		r.s.Buffer(in.bytes[fed:taken])
		f := r.s.NewFramer()
		for scanned := taken; scanned < len(in.bytes); {
			n := min(len(in.bytes)-scanned, 1+rng.Intn(1<<rng.Intn(13)))
			f.Scan(in.bytes[scanned : scanned+n])
			scanned += n
			next, _ := slices.BinarySearch(in.units, taken+1)
			want, got := in.units[next], taken+int(f.CountRest())
			isRight := slices.Contains(in.units, got) && want <= got && got <= min(scanned, want+minEndDistance)
			if want > scanned {
				isRight = got == taken
			}
			if !isRight || f.ExpectsMore() == slices.Contains(in.commands, scanned) || len(f.carry) > 2*maxFramedWord {
				t.Fatalf("seed %d: the unit at %d of %d bytes ends at %d, not %d: %+v", seed, taken, scanned, want, got, f)
			}
			if rng.Intn(10) == 0 {
				n = rng.Intn(scanned - taken + 1)
				f.Take(n)
				taken += n
			}
		}
	}
}

// The session must get such input, and report the error.
func TestFramerAwaitsNothingAfterAProtocolError(t *testing.T) {
	f := newRig(nil).s.NewFramer()
	f.Scan([]byte("*2\r\n$3\r\nGET\r\n$x\r\n"))
	f.Scan([]byte("*2\r\n"))
	require.Equal(t, f.ExpectsMore(), false)
}
