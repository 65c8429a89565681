package raftcore

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// drawStep returns a step and its chunks, which are made from pieces of random lengths.
func drawStep(random *rand.Rand, maxBytes int) ([]byte, Chunks) {
	step := make([]byte, random.IntN(40))
	for i := range step {
		step[i] = byte(random.Uint32())
	}
	encode := func(write func([]byte)) {
		for rest := step; len(rest) > 0; {
			n := random.IntN(len(rest) + 1)
			write(rest[:n])
			rest = rest[n:]
		}
	}
	return step, NewProposal(len(step)+random.IntN(3), maxBytes, encode).Collect()
}

func TestProposalFillsItsChunks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		maxBytes := 1 + random.IntN(12)
		step, chunks := drawStep(random, maxBytes)
		if want := max(1, (len(step)+maxBytes-1)/maxBytes); len(chunks) != want || !bytes.Equal(chunks.Join(0), step) {
			t.Fatalf("the step %x has the chunks %x, want %d", step, chunks, want)
		}
		var assembler stepAssembler
		for i, chunk := range chunks {
			if _, done := assembler.addChunk(chunk); done != (i == len(chunks)-1) || len(chunk) > 1+maxBytes {
				t.Fatalf("chunk %d of %x is wrong for a limit of %d bytes", i, chunks, maxBytes)
			}
		}
	}
}

func TestSpanReadsAcrossChunks(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 2000 {
		rest, chunks := drawStep(random, 1+random.IntN(12))
		span := chunks.Span()
		for len(rest) > 0 {
			first, err := span.ReadByte()
			n := random.IntN(len(rest))
			front := span.Cut(n)
			if err != nil || first != rest[0] || !bytes.Equal(front.Bytes(), rest[1:1+n]) {
				t.Fatalf("the span of %x has %x and %x, want %x; error %v", chunks, first, front.Bytes(), rest[:1+n], err)
			}
			rest = rest[1+n:]
		}
		if _, err := span.ReadByte(); err == nil || span.Len() != 0 {
			t.Fatalf("the span of %x has %d bytes after its end", chunks, span.Len())
		}
	}
}
