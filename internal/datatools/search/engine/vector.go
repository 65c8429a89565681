package engine

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/viterin/vek/vek32"
)

// decodeVector converts a blob of the field's element type.
func (f *field) decodeVector(b []byte) ([]float32, error) {
	size, le := elementBytes[f.element], binary.LittleEndian
	if len(b) != size*f.dimension {
		return nil, fmt.Errorf("vector blob size (%d) does not match index's expected size (%d)", len(b), size*f.dimension)
	}
	v := make([]float32, f.dimension)
	for i := range v {
		switch e := b[i*size:]; f.element {
		case "FLOAT32":
			v[i] = math.Float32frombits(le.Uint32(e))
		case "FLOAT64":
			v[i] = float32(math.Float64frombits(le.Uint64(e)))
		case "BFLOAT16":
			v[i] = math.Float32frombits(uint32(le.Uint16(e)) << 16)
		case "FLOAT16":
			half := uint32(le.Uint16(e))
			v[i] = math.Float32frombits(half&0x8000<<16|half&0x7fff<<13) * 0x1p112
		case "INT8":
			v[i] = float32(int8(e[0]))
		default:
			v[i] = float32(e[0])
		}
	}
	return f.prepareVector(v), nil
}

func (f *field) prepareVector(v []float32) []float32 {
	if norm := vek32.Norm(v); f.metric == "COSINE" && norm > 0 {
		vek32.DivNumber_Inplace(v, norm)
	}
	return v
}

// distance returns the least distance from q to the vectors of a row. scratch is as long as q.
func (f *field) distance(vectors, q, scratch []float32) float64 {
	least := math.Inf(1)
	for ; len(vectors) > 0; vectors = vectors[len(q):] {
		if v := vectors[:len(q)]; f.metric == "L2" {
			vek32.Sub_Into(scratch, v, q)
			least = min(least, float64(vek32.Dot(scratch, scratch)))
		} else {
			least = min(least, float64(1-vek32.Dot(v, q)))
		}
	}
	return least
}
