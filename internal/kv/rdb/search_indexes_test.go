package rdb

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// encodeAuxDump returns a dump with the auxiliary data of a module, and then the key k.
func encodeAuxDump(module string, fields []any) string {
	number := func(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(append(b, 0x81), n) }
	b := append(number([]byte("REDIS0003\xf7"), encodeModuleType(module)), moduleUnsigned, 1)
	for _, field := range fields {
		switch f := field.(type) {
		case int:
			b = number(append(b, moduleUnsigned), uint64(f))
		case string:
			b = append(number(append(b, moduleString), uint64(len(f))), f...)
		case float64:
			b = append(b, moduleDouble, 0, 0, 0, 0, 0, 0, 0, 0)
		}
	}
	return string(b) + "\x00" + "\x00\x01k\x01v\xff"
}

// redisIndex returns the fields of an index with a text field, a tag with a path, and a rule that looks like a name.
func redisIndex(name string, lists ...any) []any {
	fields := []any{
		name + "\x00", 0, 2, "title\x00", 0, 1, 0, 0, 0, 1.0, "tag\x00", 1, "$.tag\x00", 8, 0, 0, 0, ",",
		"JSON\x00", 1, "doc:\x00", 0, 1, "language\x00", 0, 0, 1.0, 0,
	}
	return slices.Concat(fields, lists, []any{0, 0})
}

func TestSearchIndexesAreNamed(t *testing.T) {
	long := strings.Repeat("x", 1000)
	for _, c := range []struct {
		module, want string
		fields       []any
	}{
		{"ft_index0", "{0 []}", []any{0}},
		{"ft_index0", "{2 [a b]}", slices.Concat([]any{2}, redisIndex("a", 1, "stopword"), redisIndex("b"))},
		{"ft_index0", "{2 [a b]}", slices.Concat([]any{2}, redisIndex("a", 1, "synonym\x00"), redisIndex("b"))},
		{"ft_index0", "{2 [b]}", slices.Concat([]any{2}, redisIndex(long), redisIndex("b"))},
		{"ft_index0", "{1 []}", slices.Concat([]any{1}, redisIndex("a"), redisIndex("b"))},
		{"ft_index0", "{3 []}", []any{3, "a future format"}},
		{"Vk-Search", "{2 [a bc]}", []any{
			1, 3, "\x08\x01\x10\x02\x1a\x03\x0a\x01a", "\x08\x01\x12\x00", "\x0a" + long, "", "\x08\x01\x1a\x80\x08\x0a\x02bc" + long, "\x08\x02\x22\x00",
		}},
		{"Vk-Search", "{1 []}", []any{1, 1, "\x08\x01\x1a\x03\x0a\xff"}},
		{"scdtype00", "{0 []}", slices.Concat([]any{1}, redisIndex("a"))},
	} {
		file := encodeAuxDump(c.module, c.fields)
		in, err := NewReader(strings.NewReader(file))
		require.NoError(t, err)
		record, err := in.Next()
		require.NoError(t, err)
		require.Equal(t, string(record.Key), "k")
		require.Equal(t, fmt.Sprint(in.Skipped().Indexes), c.want)

		for end := headerBytes; end < len(file)-len("\x00\x01k\x01v\xff"); end += 7 {
			in, _ = NewReader(strings.NewReader(file[:end]))
			if _, err := in.Next(); err == nil {
				t.Fatalf("%s: no error for the first %d bytes", c.want, end)
			}
		}
	}
}
