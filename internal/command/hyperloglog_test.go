package command_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/hyperloglog"
	"github.com/distributedstorage/ds/internal/test/keyspace"
)

// A corrupt sketch is refused by every command that decodes it, and stays unchanged.
func TestCorruptSketches(t *testing.T) {
	const header = "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"
	for value, want := range map[string]string{
		"":                      command.ErrNoSketch,
		header[:15]:             command.ErrNoSketch,
		"HYLL\x02" + header[5:]: command.ErrNoSketch,
		"HYLL\x00" + header[5:]: command.ErrNoSketch, // dense, and too short
		header:                  command.ErrCorruptSketch,
		header + "\x7f":         command.ErrCorruptSketch, // half a run
		header + "\x7f\xfe":     command.ErrCorruptSketch, // one register too few
		header + "\x7f\xff\x80": command.ErrCorruptSketch, // one too many
		// The sum of these runs overflows 32 bits (CVE-2025-32023).
		header + string(bytes.Repeat([]byte{0x7f, 0xff}, 1<<18+1)) + "\x80": command.ErrCorruptSketch,
	} {
		s := keyspace.NewPaged(t, keyspace.InMemory)
		s.Records["k"] = command.Record{Live: true, Value: []byte(value), Length: len(value)}
		for _, words := range [][]string{{"pfadd", "k", "a"}, {"pfcount", "k"}, {"pfcount", "x", "k"}, {"pfmerge", "k"}, {"pfmerge", "x", "k"}} {
			if got, events := s.Do(words...); got != want || events != "" || string(s.Records["k"].Value) != value {
				t.Errorf("%v on %.30q: %s (%s)", words, value, got, events)
			}
		}
	}
}

// Whatever a client writes into a sketch, an update either fails or raises just its own register.
func TestDamagedSketchesKeepTheirRegisters(t *testing.T) {
	rng, updated := rand.New(rand.NewPCG(1, 0)), 0
	for range 300 {
		s := hyperloglog.New()
		for _, index := range rng.Perm(1 << 14)[:rng.IntN(200)] {
			s = s.Raise(index, uint8(1+rng.IntN(3)))
		}
		s[16+rng.IntN(len(s)-16)] ^= 1 << rng.IntN(8)
		var want, got hyperloglog.Registers
		if !s.MergeInto(&want) {
			continue
		}
		for range 100 {
			index := rng.IntN(64) * (1 + rng.IntN(2)*255)
			want[index] += uint8(1 + rng.IntN(2))
			s = s.Raise(index, want[index])
		}
		if updated++; !s.MergeInto(&got) || got != want {
			t.Fatalf("the registers of %q are wrong", s)
		}
	}
	if updated == 0 {
		t.Error("all sketches were corrupt")
	}
}

func TestSketchAboveMaxValue(t *testing.T) {
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		pfadd k a b → 1 (new pfadd)
		pfadd k ` + keyspace.Numbered("#", 0, 1000) + ` → ` + command.ErrTooLong + `
		pfcount k → 2 ()`)
}
