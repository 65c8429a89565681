package rdb

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/bloom"
	"github.com/distributedstorage/ds/internal/test/require"
)

// testFilter is a filter with all its bytes.
type testFilter struct {
	bloom.Filter
	bits []byte
}

func newTestFilter(t testing.TB, capacity uint64, items int) *testFilter {
	plan := bloom.DefaultPlan()
	plan.Capacity = capacity
	layout, err := bloom.New(plan)
	require.NoError(t, err)
	f := &testFilter{layout, make([]byte, layout.Bytes())}
	for item := range items {
		require.NoError(t, f.MakeRoom())
		f.bits = append(f.bits, make([]byte, int(f.Bytes())-len(f.bits))...)
		last, h := f.Last(), bloom.HashItem([]byte(strconv.Itoa(item)))
		for i := range last.Hashes {
			offset, mask := last.Locate(h, i)
			f.bits[f.Bytes()-last.Bytes+offset] |= mask
		}
		last.Items++
	}
	return f
}

// record has one chunk for all layers.
func (f *testFilter) record() *Record {
	return &Record{Key: []byte("k"), Type: kv.TypeBloom, Members: listChunks(HeaderChunk(&f.Filter), newChunk(len(f.bits)+1, f.bits))}
}

func newChunk(cursor int, bits []byte) *Member {
	return &Member{Name: []byte(strconv.Itoa(cursor)), Value: bits}
}

func listChunks(all ...*Member) Members {
	return func(visit func(*Member) error) (err error) {
		for i := 0; i < len(all) && err == nil; i++ {
			err = visit(all[i])
		}
		return err
	}
}

// expect also checks that each chunk is within the limit and one layer. It returns the bytes of the chunks.
func (f *testFilter) expect(t *testing.T, chunks Members, limit ChunkLimit) (size int) {
	t.Helper()
	var header []byte
	got := make([]byte, len(f.bits))
	begin := func(layout *bloom.Filter) error {
		header = layout.AppendHeader(nil)
		return nil
	}
	require.NoError(t, VisitFilter(chunks, begin, func(offset uint64, bits []byte) error {
		require.Equal(t, offset+uint64(len(bits)) <= f.ChunkEnd(offset, limit.Bytes), true)
		size += copy(got[offset:], bits)
		return nil
	}))
	require.Equal(t, string(header), string(f.AppendHeader(nil)))
	require.Equal(t, bytes.Equal(got, f.bits), true)
	return size
}

func writeFilterFile(t testing.TB, f *testFilter) []byte {
	var file bytes.Buffer
	w := NewWriter(&file, new(memory), Redis50, 0)
	require.NoError(t, w.Write(f.record()))
	require.NoError(t, w.Close())
	return file.Bytes()
}

func TestFiltersSurviveFilesAndPayloads(t *testing.T) {
	for _, f := range []*testFilter{newTestFilter(t, 100, 0), newTestFilter(t, 1, 500), newTestFilter(t, 5000, 6000), newTestFilter(t, 200_000, 30)} {
		in, err := NewReader(bytes.NewReader(writeFilterFile(t, f)))
		require.NoError(t, err)
		r, err := in.Next()
		require.NoError(t, err)
		f.expect(t, r.Members, SparseChunks)
		r, err = in.Next()
		require.NoError(t, err)
		require.Equal(t, r, nil)

		payload, err := EncodePayload(f.record(), noPace)
		require.NoError(t, err)
		r, err = DecodePayload(payload, int64(len(f.bits)), noPace)
		require.NoError(t, err)
		f.expect(t, r.Members, SparseChunks)
		r, err = DecodePayload(payload, int64(len(f.bits)-1), noPace)
		require.NoError(t, err)
		require.ErrorIs(t, r.Members(func(*Member) error { return nil }), ErrFilterTooLarge)
	}
}

// Redis must find each field at its place. The numbers are made up.
func TestFieldsOfAFilter(t *testing.T) {
	f := &testFilter{bits: []byte("\x01\x00\x00\x00\x00\x00\x00\x80")}
	f.Settings = bloom.Settings{Options: bloom.NonScaling, Growth: 2}
	f.Layers = []bloom.Layer{{Bytes: 8, Bits: 64, Items: 1, Capacity: 1, Rate: 0.25, BitsPerItem: 2.5, Hashes: 3}}
	payload, err := EncodePayload(f.record(), noPace)
	require.NoError(t, err)
	want := decodeHex("07 813016e5a289bef804 0201 0201 020d 0202" +
		"0201 04000000000000d03f 0203 040000000000000440 024040 0200 05080100000000000080 0201 00")
	require.Equal(t, string(payload[:len(payload)-footerBytes]), string(want))
}

func TestNearlyEmptyFilterStaysSmall(t *testing.T) {
	f := newTestFilter(t, 1_000_000, 10)
	file := writeFilterFile(t, f)
	require.Equal(t, len(file) < len(f.bits)/80, true)
	chunks := Rechunk(nil, f.record().Members, SparseChunks)
	require.Equal(t, f.expect(t, chunks, SparseChunks) <= 10*int(f.Last().Hashes)*blockBytes, true)
}

func TestRechunkKeepsTheBits(t *testing.T) {
	f := newTestFilter(t, 3, 200)
	clear(f.bits[100:400])
	for _, limit := range []ChunkLimit{{1, 0}, {7, 7}, {100, 0}, {1000, 1000}} {
		f.expect(t, Rechunk(nil, f.record().Members, limit), limit)
	}
}

func TestCompressionOfZeros(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for run := range 600 {
		text := append(make([]byte, run), bytes.Repeat([]byte{1}, random.IntN(70))...)
		text = append(text, make([]byte, 1+random.IntN(6))...)
		var packed memory
		z, cut := lzfWriter{out: encoder{to: &packed}}, random.IntN(len(text))
		require.NoError(t, z.write(text[:cut]))
		require.NoError(t, z.write(text[cut:]))
		size, err := z.close()
		require.NoError(t, err)
		encoded := memory(append(appendLength(appendLength([]byte{lzfPrefix}, size), uint64(len(text))), packed...))
		d := decoder{r: &encoded, maxString: MaxStringBytes}
		require.Equal(t, string(d.readBytes(nil)), string(text))
		require.Equal(t, len(encoded), 0)
	}
}

func TestInvalidChunks(t *testing.T) {
	f := newTestFilter(t, 100, 0)
	header, two := HeaderChunk(&f.Filter), []byte("ab")
	for _, chunks := range [][]*Member{
		{newChunk(3, two)},
		{newChunk(1, two)},
		{header, header},
		{header, newChunk(2, two)},
		{header, newChunk(3, two), newChunk(4, two)},
		{header, newChunk(len(f.bits)+2, two)},
		{header, {Name: []byte("x")}},
	} {
		err := Rechunk([]byte("k"), listChunks(chunks...), SparseChunks)(func(*Member) error { return nil })
		require.ErrorContains(t, err, `the value of "k" is not a supported Bloom filter`)
	}
}

// TestDamagedFilters changes each byte of a payload. Whatever the reader accepts, the writer must accept too.
func TestDamagedFilters(t *testing.T) {
	payload, err := EncodePayload(newTestFilter(t, 2, 5).record(), noPace)
	require.NoError(t, err)
	body, refused := payload[:len(payload)-footerBytes], 0
	for i := range body {
		for _, b := range []byte{0, 1, 0x3f, 0x80, 0x81, 0xc3, 0xff} {
			damaged := bytes.Clone(body)
			damaged[i] = b
			r, err := DecodePayload(appendFooter(damaged, Redis50, noPace), 1<<16, noPace)
			if err == nil && r.Type == kv.TypeBloom {
				_, err = EncodePayload(r, noPace)
			}
			if err != nil {
				require.Equal(t, bytes.Contains([]byte(err.Error()), []byte(ErrInvalidFilter.Error())), false)
				refused++
			}
		}
	}
	require.Equal(t, refused > len(body), true)
}

func TestLayerMayExceedTheLongestString(t *testing.T) {
	f := newTestFilter(t, 100, 1)
	for _, isRead := range []bool{true, false} {
		in, err := NewReader(bytes.NewReader(writeFilterFile(t, f)))
		require.NoError(t, err)
		in.maxString = uint64(len(f.bits) - 1)
		r, err := in.Next()
		require.NoError(t, err)
		if isRead {
			f.expect(t, r.Members, SparseChunks)
		}
		require.Success(t)(in.Next())
	}
}

func TestEarlyFiltersAreSkipped(t *testing.T) {
	file := appendLength([]byte("REDIS0003\x07\x01a"), filterWithGrowth)
	file = append(appendUnsignedFields(file, 0, 1, 1, 2, 100), moduleEnd)
	file = appendModuleValue(append(file, typeModule, 1, 'b'), filterModuleID|3, nil)
	in, err := NewReader(bytes.NewReader(append(file, opEnd)))
	require.NoError(t, err)
	r, err := in.Next()
	require.NoError(t, err)
	require.Equal(t, r, nil)
	skipped := in.Skipped().ModuleTypes
	require.Equal(t, skipped[0].Name, "MBbloom-- with the options 1 (Bloom filter of an early RedisBloom)")
	require.Equal(t, skipped[1].Name, "MBbloom-- in encoding 3 (Bloom filter of another version of RedisBloom)")
}
