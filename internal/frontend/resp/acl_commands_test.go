package resp

import (
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/coord/step"
)

const notAllowed = "-NOPERM this user has no permissions to "

func TestUsers(t *testing.T) {
	r := newRig(nil)
	runExchanges(t, r, []exchange{
		{"ACL SETUSER app on >p ~a* &a* +@all -@dangerous +acl", "+OK"},
		{"ACL SETUSER gone on nopass", "+OK"},
		{"ACL USERS", "*3 $3 app $7 default $4 gone"},
		{"ACL DRYRUN app GET b", "$50 This user has no permissions to access the 'b' key"},
		{"ACL DRYRUN app NOPE", "-ERR Command 'NOPE' not found"},
		{"ACL DRYRUN app GET", arity("get")},
		{"AUTH app x", "-" + errWrongPass},
		{"AUTH gone any", "+OK"},
		{"GET a", notAllowed + "run the 'get' command"},
		{"HELLO 2 AUTH app p", "*14 $6 server $5 redis $7 version $5 8.4.0 $5 proto :2 $2 id :1 $4 mode $10 standalone $4 role $6 master $7 modules " + modulesInRESP2},
		{"ACL WHOAMI", "$3 app"},
		{"SET a 1", "+OK"},
		{"SET b 1", notAllowed + "access one of the keys used as arguments"},
		{"PUBLISH b 1", notAllowed + "access one of the channels used as arguments"},
		{"FLUSHALL", notAllowed + "run the 'flushall' command"},
		{`EVAL "return(redis.call('get','a'))" 0`, "$1 1"},
		{`EVAL "return(redis.acl_check_cmd('get','b'))" 0`, "$-1"},
		{"MULTI", "+OK"},
		{"GET b", notAllowed + "access one of the keys used as arguments"},
		{"EXEC", "-" + errExecAbort},
		// Permissions that change before EXEC apply to the queued commands.
		{"MULTI", "+OK"},
		{"GET a", "+QUEUED"},
		{"INCR a", "+QUEUED"},
		{`EVAL "return(redis.pcall('incr','a')['err'])" 0`, "+QUEUED"},
	})
	r.host.users.Set("app", []string{"-incr"})
	runExchanges(t, r, []exchange{
		{"EXEC", "*3 $1 1 -NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is no longer allowed for the following reason: no permission to execute the command or subcommand $70 ERR The user executing the script can't run this command or subcommand"},
		{"ACL GENPASS 12", "$3 726"},
		{"ACL SAVE", "-" + errNoUsersFile},
		{"CLIENT KILL USER nobody", notAllowed + "run the 'client|kill' command"},
	})
	var got []string
	for _, d := range r.host.users.Log.Latest(3) {
		got = append(got, d.User, d.Context, d.Reason.String(), d.Object)
	}
	if want := []string{"app", "toplevel", "command", "client|kill", "app", "lua", "command", "incr", "app", "multi", "command", "incr"}; !slices.Equal(got, want) {
		t.Errorf("ACL LOG has %q", got)
	}
	runExchanges(t, r, []exchange{{"ACL DELUSER app", ":1"}})
	if !r.s.Closing() {
		t.Error("a client that deleted its own user stays connected")
	}
}

// ACL LOG names the command that failed to authenticate, also when EXEC runs it.
func TestFailedAuthInTransactionIsLogged(t *testing.T) {
	r := newRig(nil)
	runExchanges(t, r, []exchange{{"MULTI", "+OK"}, {"AUTH joe x", "+QUEUED"}, {"EXEC", "*1 -" + errWrongPass}})
	if log := r.host.users.Log.Latest(1); len(log) != 1 || log[0].Object != "AUTH" {
		t.Errorf("ACL LOG has %+v", log)
	}
}

// Changing a user closes its connections if the user is deleted or loses access to a subscribed channel.
func TestRevokedClientsAreDisconnected(t *testing.T) {
	r := newRig(nil)
	r.host.clients[0].User, r.host.clients[1].User = acl.Default, acl.Default
	runExchanges(t, r, []exchange{{"ACL SETUSER two on nopass &a", "+OK"}})
	r.host.clients[1].User = "two"
	r.host.broker.Subscribe(2, 0, "a")
	runExchanges(t, r, []exchange{{"ACL SETUSER two &b", "+OK"}})
	if len(r.host.killed) > 0 {
		t.Error("killed clients:", r.host.killed)
	}
	runExchanges(t, r, []exchange{{"ACL SETUSER two resetchannels &b", "+OK"}})
	if !slices.Equal(r.host.killed, []step.ConnID{2}) {
		t.Error("killed clients:", r.host.killed)
	}
	runExchanges(t, r, []exchange{{"ACL DELUSER two", ":1"}, {"PING", "+PONG"}})
	if !slices.Equal(r.host.killed, []step.ConnID{2, 2}) {
		t.Error("killed clients:", r.host.killed)
	}
}

// As in Redis, the commands after a SELECT that EXEC denies run in the database that was selected before.
func TestDeniedSelectInTransaction(t *testing.T) {
	r := newRig(nil)
	runExchanges(t, r, []exchange{
		{"ACL SETUSER app on nopass ~* +@all", "+OK"},
		{"AUTH app any", "+OK"},
		{"SELECT 1", "+OK"},
		{"SET kept 1", "+OK"},
		{"SELECT 2", "+OK"},
		{"MULTI", "+OK"},
		{"SELECT 1", "+QUEUED"},
		{"FLUSHDB", "+QUEUED"},
		{"SET a 1", "+QUEUED"},
		{`EVAL "return(redis.call('incr',KEYS[1]))" 1 a`, "+QUEUED"},
		{"COPY a a DB 1", "+QUEUED"},
		{"COPY a a DB 2", "+QUEUED"},
	})
	r.host.users.Set("app", []string{"-select"})
	runExchanges(t, r, []exchange{
		{"EXEC", "*6 -NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
			"This command is no longer allowed for the following reason: no permission to execute the command or subcommand " +
			"+OK +OK :2 :1 -ERR source and destination objects are the same"},
		{"GET a", "$1 2"},
	})
	r.host.users.Set("app", []string{"+select"})
	runExchanges(t, r, []exchange{{"SELECT 1", "+OK"}, {"MGET kept a", "*2 $1 1 $1 2"}})
}

func TestDisabledDefaultUserIsNotLoggedIn(t *testing.T) {
	runExchanges(t, newRig(nil), []exchange{
		{"ACL SETUSER default off", "+OK"},
		{"RESET", "+RESET"},
		{"GET k", "-NOAUTH Authentication required."},
	})
}
