package stories

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Two workers wait for a job. The first loses its permission, so the second gets the job.
func TestBlockedClientLosesItsPermission(t *testing.T) {
	t.Parallel()
	const users = "user first on nopass ~other +@all\nuser second on nopass ~q ~done +@all\n"
	c := embedtest.New(t, embed.RouterConfig{UsersFile: require.WriteTempFile(t, users)})
	db := rawClient(t, c)
	const deny, push, job = "ACL SETUSER first resetkeys ~done", "RPUSH q job", "*2 $1 q $3 job"
	const entry = "*1 *2 $1 q *1 *2 $3 1-0 *2 $1 f $1 v"
	for _, story := range []struct{ prepare, wait, admin, reply string }{
		{"PING", "BLPOP q 0", deny + ";" + push, job},
		{"PING", "BLPOP q 0", "ACL LOAD;" + push, job},
		{"PING", "BLPOP q 0", "MULTI;" + deny + ";" + push + ";EXEC", job},
		{"PING", "BLPOP q 0", "MULTI;" + push + ";" + deny + ";EXEC", job},
		{"PING", "BLPOP q 0", "MULTI;" + push + ";ACL LOAD;EXEC", job},
		{"PING", "BLPOP q 0", "MULTI;" + push + ";ACL DELUSER first;EXEC", job},
		{"PING", "BLMOVE q done LEFT LEFT 0", "ACL SETUSER first resetkeys ~q;" + push, "$3 job"},
		{"PING", "BZPOPMIN q 0", "ACL SETUSER first -bzpopmin;ZADD q 1 job", "*3 $1 q $3 job $1 1"},
		{"PING", "XREAD BLOCK 0 STREAMS q $", deny + ";XADD q 1 f v", entry},
		{"XGROUP CREATE q g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 0 STREAMS q >", deny + ";XADD q 1 f v", entry},
	} {
		t.Log(story.wait, "and", story.admin)
		sendPipeline(t, c.Addr(), "DEL q;ACL SETUSER first on nopass allkeys +@all;"+story.prepare)
		first := block(t, c, db, "AUTH first any\r\n"+story.wait, 1)
		second := block(t, c, db, "AUTH second any\r\n"+story.wait, 2)
		first.want(t, "+OK")
		if replies := sendPipeline(t, c.Addr(), story.admin); strings.Contains(replies, "-ERR") {
			t.Fatal(replies)
		}
		first.wantClosed(t)
		second.want(t, "+OK "+story.reply)
	}
}
