package dump

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/test/require"
)

// formatRecord formats a record on one line.
func formatRecord(r *Record) string {
	if r.Type != kv.TypeString {
		return formatCollection(r)
	}
	value, err := io.ReadAll(r.Value)
	if err != nil || int64(len(value)) != r.Size {
		return fmt.Sprint(len(value), " of ", r.Size, " bytes: ", err)
	}
	return fmt.Sprintf("%d %q %q %d", r.DB, r.Key, value, r.Expiry)
}

// readAll returns all records of a file, and the error that ended the iteration.
func readAll(file []byte) (all []string, err error) {
	r, err := Open(bytes.NewReader(file))
	for err == nil {
		var one *Record
		if one, err = r.Next(); err == nil {
			all = append(all, formatRecord(one))
		}
	}
	return all, err
}

func newRDB(w io.Writer) Writer { return NewRDB(w, rdb.Redis74, "") }

type pair struct {
	db         int
	key, value string
	expiry     int64
}

func (p *pair) record() *Record {
	return &Record{DB: p.db, Key: []byte(p.key), Expiry: p.expiry, Size: int64(len(p.value)), Value: strings.NewReader(p.value)}
}

func write(t *testing.T, name string, begin func(io.Writer) Writer, pairs ...pair) []byte {
	t.Helper()
	var file bytes.Buffer
	pack, err := Compress(name, &file)
	require.NoError(t, err)
	w := begin(pack)
	for i := range pairs {
		require.NoError(t, w.Write(pairs[i].record()))
	}
	require.NoError(t, errors.Join(w.Close(), pack.Close()))
	return file.Bytes()
}

// TestRoundTrip writes and reads back arbitrary keys and values.
func TestRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	text := func() string {
		b := make([]byte, []int{0, 1, 63, 64, 16383, 16384, rng.IntN(100)}[rng.IntN(7)])
		for i := range b {
			b[i] = byte(rng.IntN(256))
		}
		if rng.IntN(2) == 0 {
			return fmt.Sprintf("%x", b)
		}
		return string(b)
	}
	var pairs []pair
	var want []string
	for range 200 {
		pairs = append(pairs, pair{rng.IntN(3) * 100, text(), text(), int64(rng.IntN(2)) * 1766545927000})
		want = append(want, formatRecord(pairs[len(pairs)-1].record()))
	}
	for _, name := range []string{"a.rdb", "a.rdb.gz", "a.rdb.zst"} {
		for _, begin := range []func(io.Writer) Writer{newRDB, NewJSON} {
			got, err := readAll(write(t, name, begin, pairs...))
			if err != io.EOF || strings.Join(got, "\n") != strings.Join(want, "\n") {
				t.Errorf("%s: %d of %d records: %v", name, len(got), len(want), err)
			}
		}
	}
}

func TestCommands(t *testing.T) {
	got := write(t, "", NewCommands, pair{0, "k", "v", 0}, pair{2, "x", "", 7})
	want := "*3 $3 SET $1 k $1 v *2 $6 SELECT $1 2 *5 $3 SET $1 x $0  $4 PXAT $1 7 "
	if strings.ReplaceAll(string(got), "\r\n", " ") != want {
		t.Errorf("%q", got)
	}
}

// A truncated file, or one with a flipped bit, must not be read successfully with other contents.
func TestCorruption(t *testing.T) {
	for _, name := range []string{"a.rdb", "a.rdb.gz", "a.rdb.zst"} {
		file := write(t, name, newRDB, pair{0, "key", "value", 1766545927000}, pair{3, "other", "", 0})
		whole, _ := readAll(file)
		for i := range file {
			if _, err := readAll(file[:i]); err == io.EOF {
				t.Errorf("%s: truncation after %d bytes is not detected", name, i)
			}
			file[i] ^= 1 << (i % 8)
			all, err := readAll(file)
			if file[i] ^= 1 << (i % 8); err == io.EOF && strings.Join(all, "") != strings.Join(whole, "") {
				t.Errorf("%s: a flipped bit in byte %d is not detected", name, i)
			}
		}
	}
}

// A file without a checksum declares a length far beyond its size.
func TestDeclaredLengthsDoNotAllocate(t *testing.T) {
	for _, text := range []string{"\x00\x81\x00\x00\x00\x01\x00\x00\x00\x00", "\x00\x80\x1f\xff\xff\xff", "\x00\xc3\x80\x1f\xff\xff\xff\x80\x1f\xff\xff\xff", "\x01\x81\xff\xff\xff\xff\xff\xff\xff\xff"} {
		n := testing.AllocsPerRun(1, func() {
			if _, err := readAll([]byte("REDIS0003" + text + "abc")); err == nil || err == io.EOF {
				t.Errorf("%q is read", text)
			}
		})
		if n > 100 {
			t.Errorf("%q takes %v allocations", text, n)
		}
	}
}

// TestInputVariants reads files from older Redis versions, from Windows tools, and written by hand.
func TestInputVariants(t *testing.T) {
	const line = `{"db":1,"key":"ä","value":"b","expires":5}`
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(line + "\r\n")
	seconds := binary.LittleEndian.AppendUint32([]byte("REDIS0003\xfe\x01\xfd"), 2)
	for _, c := range []struct{ file, want string }{
		{line, `1 "ä" "b" 5`},
		{"\ufeff" + line + "\r\n\r\n" + line + "\r\n", `1 "ä" "b" 5, 1 "ä" "b" 5`},
		{utf16, `1 "ä" "b" 5`},
		{`{"key64":"/w==","value64":""}`, `0 "\xff" "" 0`},
		{string(seconds) + "\x00\xc0\xff\xc1\x00\x80\x00\xc3\x05\x0a\x00a\xe0\x00\x00\x01b\xff", `1 "-1" "-32768" 2000, 1 "aaaaaaaaaa" "b" 0`},

		{"", "it is empty"},
		{"\r\n \n", "it is empty"},
		{"key,value\r\na,b\r\n", `it is neither a Redis dump nor JSON Lines: it begins with "key,value`},
		{`[{"key":"a"}]`, "it is one JSON array"},
		{"*3\r\n$3\r\nSET\r\n", "it contains commands, not keys"},
		{"file appendonly.aof.1.base.rdb seq 1 type b\n", "it is the manifest of an append-only file"},
		{"REDIS0003\xff*1\r\n", "commands follow its dump"},
		{"REDIS0003\xffx", "it has trailing data, at byte 10"},
		{"REDIS0003\x63", "a key has the unknown type 99"},
		{"REDIS00x3", "its RDB version is not a number"},
		{"\n" + line + "\n" + `{"key":1,"value":""}`, `1 "ä" "b" 5, line 3: key must be a string`},
		{`{"key":"a"}`, "line 1: the field value is missing"},
		{`{ }`, "line 1: the field key is missing"},
		{`{"key":"a","key64":"YQ==","value":""}`, "line 1: both key and key64 are set"},
		{`{"key":"a","key":"b","value":""}`, "line 1: the field key occurs twice"},
		{`{"key64":"YQ","value":""}`, "line 1: key64 is not standard base64"},
		{`{"key":"a","value":"b","ttl":5}`, `line 1: unknown field "ttl"`},
		{`{"key":"a","value":"b"} x`, `0 "a" "b" 0, line 1: invalid character 'x'`},
		{"{\n \"Key\": \"a\",\n \"key64\": null, \"value\": \"b\"\n}\n", `0 "a" "b" 0`},
		{line + "\n\ufeff" + line, `1 "ä" "b" 5, 1 "ä" "b" 5`},
		{`{"key":"a","value":"b","expires":-5}`, "line 1: expires must be a whole number"},
		{`{"key":"a","value":"b","expires":1.5e12}`, "line 1: expires must be a whole number"},
		{`{"key":"a","value":"b"`, "line 1: unexpected EOF"},
		{`{"key":"\ud83d\ude00\/\u00e4","value":"\ufffd` + "\ufffd" + `"}`, "0 \"😀/ä\" \"\ufffd\ufffd\" 0"},
		{"{\"key\":\"caf\xe9\",\"value\":\"\"}", "line 1: the text is not UTF-8"},
		{`{"key":"caf\udce9","value":""}`, `line 1: \udce9 is half of a surrogate pair`},
		{utf16[:30] + "\x00\xd8" + utf16[30:], "line 1: the file begins as UTF-16"},
		{utf16[2:], "it is UTF-16 or UTF-32 without a byte order mark"},
		{"\xfd7zXZ\x00\x00", "it is compressed with xz"},
		{"dump.rdb" + strings.Repeat("\x00", 249) + "ustar  \x00", "it is a tar archive"},
		{"REDIS0003\xfc" + strings.Repeat("\x00", 8) + "\x00\x01a\x01b\xff", `0 "a" "b" 1`},
		{"REDIS0003\x00\x01a\x01b\xff" + strings.Repeat("0f", 20), `0 "a" "b" 0`},
		{"REDIS0003\xff" + strings.Repeat("0f", 21), "it has trailing data"},
		{"VALKEY080\x17", "a key has the unknown type 23: the file (Valkey format 80)"},
	} {
		got, err := readAll([]byte(c.file))
		if err != io.EOF {
			got = append(got, err.Error())
		}
		if text := strings.Join(got, ", "); text != c.want && (err == io.EOF || !strings.HasPrefix(text, c.want)) {
			t.Errorf("%q:\n got %s\nwant %s", c.file, text, c.want)
		}
	}
}
