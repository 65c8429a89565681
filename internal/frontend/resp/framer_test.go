package resp

import (
	"bytes"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

const longestLine = 128

// framedInput is an input with the positions at which its commands end.
type framedInput struct {
	bytes    []byte
	commands []int
}

func drawFramedInput(rng *rand.Rand) (in framedInput) {
	for range 100 {
		decoy := strings.Repeat("*1\r\n$4\r\nPING\r\n", 1+rng.Intn(1<<rng.Intn(12)))
		kinds := append(randomCommands(rng, 3), encodeCommand("SET", "k", decoy), encodeCommand(decoy), []byte("\r\n"))
		in.bytes = append(in.bytes, kinds[rng.Intn(len(kinds))]...)
		in.commands = append(in.commands, len(in.bytes))
	}
	return in
}

// A Framer may start at any byte, also within a command that its session skips.
func TestFramerFindsTheEndsOfCommands(t *testing.T) {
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
			next, _ := slices.BinarySearch(in.commands, taken+1)
			want, got := in.commands[next], taken+int(f.CountRest())
			isRight := slices.Contains(in.commands, got) && want <= got && got <= min(scanned, want+minEndDistance)
			if want > scanned {
				isRight = got == taken
			}
			if !isRight || f.ExpectsMore() == slices.Contains(in.commands, scanned) || len(f.carry) > longestLine {
				t.Fatalf("seed %d: the command at %d of %d bytes ends at %d, not %d: %+v", seed, taken, scanned, want, got, f)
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
