package transfer_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Redis loads from the dump what a restore makes of the JSON Lines. The first stream has the order of an export.
func TestExportOfStreamsFromJSONToRDB(t *testing.T) {
	t.Parallel()
	const entries = `["entry","1-1","f","a"],["entry","1-2","f","b"],["entry","2-0","f","c"]`
	lines := require.WriteTempFile(t, `{"key":"exported","type":"stream","value":[`+entries+`,["stream","5-0","0-0",3],`+
		`["group","g","2-0",3],["consumer","g","",7,7],["pending","g","1-2","",200,2],["consumer","g","c",8,8],`+
		`["pending","g","1-1","c",100,1],["pending","g","2-0","c",300,3],["consumer","g","idle",9,9],`+
		`["group","h","1-1",1],["consumer","h","c",8,8],["pending","h","1-1","c",400,1]]}
{"key":"by hand","type":"stream","value":[`+entries+`,["group","g","2-0",3],["pending","g","2-0","z",300,3],`+
		`["pending","g","1-1","z",100,1],["pending","g","1-2","a",200,2],["consumer","g","z",8,8]]}
{"key":"only entries","type":"stream","value":[`+entries+`]}
`)
	ctx, dir := t.Context(), t.TempDir()
	from, err := transfer.OpenFile(ctx, lines, quiet().Filter)
	require.NoError(t, err)
	defer from.Close()
	require.Success(t)(transfer.ExportRDB(ctx, from, filepath.Join(dir, "dump.rdb"), quiet()))
	theirs, _ := startRedis(t, "--dir", dir, "--sanitize-dump-payload", "yes")
	require.Equal(t, fmt.Sprint(theirs.XPending(ctx, "exported", "g").Val()), "&{3 1-1 2-0 map[:1 c:2]}")

	store := startStore(t, embed.RouterConfig{})
	require.Success(t)(transfer.Restore(ctx, addressOf(store), lines, false, quiet()))
	require.Equal(t, fmt.Sprint(readAllKeys(t, theirs)), fmt.Sprint(readAllKeys(t, connect(t, store))))
}
