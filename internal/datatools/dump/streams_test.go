package dump

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// streamOf returns a stream with a row for each line.
func streamOf(lines ...string) *Record {
	members := make([]Member, len(lines))
	for i, line := range lines {
		members[i].Row = bytes.Split([]byte(line), []byte(" "))
	}
	return repeated(kv.TypeStream, 1, members...)
}

func encode(t *testing.T, begin func(io.Writer) Writer, r *Record) []byte {
	t.Helper()
	var file bytes.Buffer
	w := begin(&file)
	require.NoError(t, w.Write(r))
	require.NoError(t, w.Close())
	return file.Bytes()
}

var smallStream = []string{
	"entry 1-5 a 1 b -4097", "entry 2-0 a 007 b \xff", "entry 18446744073709551615-0 b ", "stream 0 0-0 18446744073709551615-1 1-6 5 0",
	"group empty 0-0 -1 0 0", "group g 2-0 3 0 0", "pending g 1-5  100 1", "pending g 1-6  200 2", "pending g 2-0  300 3",
	"consumer g  7 7 0", "owned g  1-6", "consumer g c 8 8 0", "owned g c 1-5", "owned g c 2-0", "consumer g idle 9 9 0", "group last 0-0 0 0 0",
}

func TestStreamInEveryFormat(t *testing.T) {
	if got, err := readAll(encode(t, newRDB, streamOf(smallStream...))); err != io.EOF || got[0] != formatRecord(streamOf(smallStream...)) {
		t.Errorf("RDB: %q, %v", got, err)
	}
	const want = `{"db":1,"key":"k","expires":7,"type":"stream","value":[["entry","1-5","a","1","b","-4097"],` +
		`["entry","2-0","a","007","b",{"base64":"/w=="}],["entry","18446744073709551615-0","b",""],["stream","18446744073709551615-1","1-6",5],` +
		`["group","empty","0-0",-1],["group","g","2-0",3],["consumer","g","",7,7],["pending","g","1-6","",200,2],["consumer","g","c",8,8],` +
		`["pending","g","1-5","c",100,1],["pending","g","2-0","c",300,3],["consumer","g","idle",9,9],["group","last","0-0",0]]}` + "\n"
	if got := encode(t, NewJSON, streamOf(smallStream...)); string(got) != want {
		t.Errorf("JSON: %s", got)
	}
	from, _ := Open(strings.NewReader(want))
	if r, err := from.Next(); err != nil || string(encode(t, NewJSON, r)) != want {
		t.Errorf("the JSON is read wrongly: %v", err)
	}
}

// Only pairs need the format of Redis 8.6, which also has the counters and the active times that older ones lack.
func TestProducersInEveryFormat(t *testing.T) {
	plain := []string{"entry 1-0 f v", "stream 0 0-0 1-0 0-0 1 0"}
	summary := []string{"idmp-retention 5 7", "idmp-counters 3 1"}
	withPairs := []string{summary[0], "idmp-pair p a 1-0", "idmp-pair p \xff 1-0", "idmp-pair q a 1-0", summary[1]}
	active := append(slices.Clone(smallStream), "consumer last c 10 -1 0")
	for _, c := range []struct {
		rows    []string
		version int
	}{
		{slices.Concat(plain, summary), rdb.Redis50},
		{slices.Concat(smallStream, summary[1:]), rdb.Redis70},
		{slices.Concat(plain, withPairs[1:2]), rdb.Redis86},
		{slices.Concat(active, withPairs), rdb.Redis86},
	} {
		var file bytes.Buffer
		w := NewRDB(&file, c.version, "")
		require.NoError(t, w.Write(streamOf(c.rows...)))
		require.NoError(t, w.Write(streamOf(plain...)))
		require.NoError(t, w.Close())
		require.Equal(t, w.NeededVersion(), c.version)
		got, err := readAll(file.Bytes())
		if err != io.EOF || got[0] != formatRecord(streamOf(c.rows...)) || got[1] != formatRecord(streamOf(plain...)) {
			t.Errorf("RDB of %q: %q, %v", c.rows, got, err)
		}
		lines := encode(t, NewJSON, streamOf(c.rows...))
		from, _ := Open(bytes.NewReader(lines))
		if r, err := from.Next(); err != nil || !bytes.Equal(encode(t, NewJSON, r), lines) || !bytes.Contains(lines, []byte(`["idmp-`)) {
			t.Errorf("JSON: %s, %v", lines, err)
		}
	}
}

func TestDamagedStreams(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"entry 2-0", "entry 1-5", "the IDs of a stream do not ascend"},
		{"0-0 18446744073709551615-1", "0-0 2-0", "contradicts its entries"},
		{"1-6 5 0", "1-6 2 0", "contradicts its entries"},
		{"group last", "group g", `a stream has the group "g" twice`},
		{"consumer g idle", "consumer g c", `a stream has the consumer "c" twice`},
		{"pending g 1-6", "pending g 1-5", "the pending IDs of a stream do not ascend"},
		{"owned g c 2-0", "owned g c 1-5", "the pending IDs of a stream do not ascend"},
		{"owned g c 2-0", "owned g c 1-6", `the pending entries of the group "g" differ`},
		{"owned g c 2-0", "consumer g d 1 1 0", `the pending entries of the group "g" differ`},
	} {
		lines := strings.Split(strings.Replace(strings.Join(smallStream, "\n"), c.from, c.to, 1), "\n")
		if _, err := readAll(encode(t, newRDB, streamOf(lines...))); !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.to, err, c.want)
		}
	}
	for rows, want := range map[string]string{
		`"1-0"`:                                                   "a stream has the form",
		`["owned","g","c","1-0"]`:                                 "a stream has the form",
		`["entry","1-0","f"]`:                                     `has the form ["entry",ID,FIELD,VALUE,…]`,
		`["entry","1","f","v"]`:                                   `"1" is not a stream ID`,
		`["entry","0-0","f","v"]`:                                 "must ascend from 0-1",
		`["group","g","0-0"]`:                                     `has the form ["group",`,
		`["group","g","0-0",1,2]`:                                 `has the form ["group",`,
		`["group","g","0-0","1"]`:                                 "expected a whole number",
		`["consumer","g","c",1,1]`:                                `must follow the row of its group "g"`,
		`["stream","1-0","2-0",1]`:                                "exceeds its last ID",
		`["group","g","0-0",0],["entry","1-0","f","v"]`:           "must precede the groups",
		`["stream","1-0","0-0",1],["entry","2-0","f","v"]`:        "a lower last ID",
		`["group","g","0-0",0],["pending","g","1-0","",1,1]`:      "has no consumer",
		`["idmp-retention",0,1]`:                                  "needs 1 to 86400 seconds",
		`["idmp-counters",-1,1]`:                                  "a negative number",
		`["idmp-counters",1,1],["idmp-retention",1,1]`:            "must precede the other rows",
		`["idmp-counters",1,1],["entry","1-0","f","v"]`:           "must precede the rows of producers",
		`["idmp-pair","q","a","1-0"],["idmp-pair","p","a","1-0"]`: "sorted by producer",
	} {
		if got, _ := readAll([]byte(`{"key":"k","type":"stream","value":[` + rows + `]}`)); !strings.Contains(got[0], want) {
			t.Errorf("%s: %q, want %s", rows, got, want)
		}
	}
}

// TestMemoryOfALargeStream converts a stream whose entries and pending entries each exceed a spill.
func TestMemoryOfALargeStream(t *testing.T) {
	const entries = 3 * spillBytes / pendingBytes / 2
	lines := make([][]string, 4)
	for i := 1; i <= entries; i++ {
		lines[0] = append(lines[0], fmt.Sprintf("entry %d-0 f %060[1]d", i))
		lines[1] = append(lines[1], fmt.Sprintf("pending g %d-0  %[1]d 1", i))
		lines[2+i/100%2] = append(lines[2+i/100%2], fmt.Sprintf("owned g c%d %d-0", i/100%2, i))
	}
	stream := streamOf(slices.Concat(lines[0], []string{"stream 0 0-0 99999-0 0-0 99999 0", "group g 0-0 0 0 0"}, lines[1],
		[]string{"consumer g c0 1 1 0"}, lines[2], []string{"consumer g c1 1 1 0"}, lines[3])...)
	from, _ := Open(bytes.NewReader(encode(t, newRDB, stream)))
	r, err := from.Next()
	require.NoError(t, err)
	before := allocs.Live()
	var pending, held int64
	err = joinOwners(r.Members)(func(m *Member) error {
		if row := m.Row; row.Kind() == rdb.RowPending {
			if n := int64(row.ID(2).Millis); row.Number(4) != n || string(row[3]) != fmt.Sprint("c", n/100%2) {
				return fmt.Errorf("%s", row)
			}
			if pending++; pending == entries {
				held = allocs.Live() - before
			}
		}
		return nil
	})
	if err != nil || pending != entries || held > spillBytes*3/2 {
		t.Errorf("%d pending entries, %d bytes held: %v", pending, held, err)
	}
}

// A store names the consumer in each pending row, and that of a released entry is "".
func TestJoinOwnersOfReleasedAndDeliveredEntries(t *testing.T) {
	const given = "group g 2-0 2 2 2,pending g 1-0 c 5 1,pending g 2-0  0 1," +
		"consumer g  0 0 1,owned g  2-0,consumer g c 5 5 1,owned g c 1-0"
	const want = "group g 2-0 2 2 2,pending g 1-0 c 5 1,consumer g  0 0 1,pending g 2-0  0 1,consumer g c 5 5 1"
	require.Equal(t, joinRows(t, joinOwners(streamOf(strings.Split(given, ",")...).Members)), want)
}

func TestFieldExpiryAndLibrariesInEveryFormat(t *testing.T) {
	const library = "#!lua name=a\n\xff"
	for _, begin := range []func(io.Writer) Writer{newRDB, NewJSON} {
		hash := repeated(kv.TypeHash, 1, Member{Name: []byte("f"), Expiry: 1}, Member{Name: []byte("g")}, Member{Expiry: 1<<48 - 1})
		hash.FieldsExpire = true
		file := encode(t, func(to io.Writer) Writer {
			w := begin(to)
			_ = w.WriteLibrary([]byte(library))
			return w
		}, hash)
		from, _ := Open(bytes.NewReader(file))
		if r, err := from.Next(); err != nil || formatRecord(r) != formatRecord(hash) || fmt.Sprintf("%s", from.Libraries()) != "["+library+"]" {
			t.Errorf("%q: %v", file, err)
		}
	}
}

// A pair that an export drops too early lets a resent message in twice.
func TestPairsExpireByTheRetentionOfTheirStream(t *testing.T) {
	const now = 1_000_000
	for _, c := range []struct{ given, want string }{
		{"idmp-pair p old 900000-0,idmp-pair p new 900001-0", "idmp-pair p new 900001-0"},
		{
			"idmp-retention 500 1,idmp-pair p old 500000-9,idmp-pair q new 500001-0",
			"idmp-retention 500 1,idmp-pair q new 500001-0",
		},
		{
			"entry 1-0 f v,idmp-retention 1 500,idmp-pair p old 999000-0,idmp-counters 1 0",
			"entry 1-0 f v,idmp-retention 1 500,idmp-counters 1 0",
		},
	} {
		require.Equal(t, joinRows(t, DropExpiredPairs(streamOf(strings.Split(c.given, ",")...).Members, now)), c.want)
	}
}

func TestDropProducersKeepsTheOtherRows(t *testing.T) {
	rows := slices.Concat(smallStream, []string{"idmp-retention 5 7", "idmp-pair p a 1-0", "idmp-counters 3 1"})
	require.Equal(t, joinRows(t, DropProducers(streamOf(rows...).Members)), strings.Join(smallStream, ","))
}

func joinRows(t *testing.T, rows Members) string {
	var lines []string
	require.NoError(t, rows(func(m *Member) error {
		lines = append(lines, string(bytes.Join(m.Row, []byte(" "))))
		return nil
	}))
	return strings.Join(lines, ",")
}
