package resp

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/spec"
)

func TestSnapshotOfAllKeysGrantsNoAccess(t *testing.T) {
	const backup = "~*,+@read,+@connection"
	for rules, want := range map[string]string{
		backup: "+OK", "%R~*,+select,+scan,+get,+pexpiretime,+client|tracking,+ds|snapshot": "+OK",
		"~*,+@read": "-NO", backup + ",-scan": "-NO", backup + ",-get": "-NO", backup + ",-ds|snapshot": "-NO",
		backup + ",-select,+select|0": "-NO", "+@all,~OPEN,~READ,~key": "-NO", "+@all,%W~*": "-NO",
	} {
		r := newRig(nil)
		r.call(strings.Split("ACL,SETUSER,u,on,nopass,"+rules, ",")...)
		r.call("AUTH", "u", "x")
		expect(t, rules+oneLine(r.call("DS", "SNAPSHOT", "ALL", "OPEN", "1"))[:3], rules+want)
		expect(t, rules+oneLine(r.call("DS", "SNAPSHOT", "ALL", "READ"))[:3], rules+want)
	}
	r := newRig(func(l *Limits) { l.Renamed = spec.Renamed{"scan": ""} })
	expect(t, oneLine(r.call("DS", "SNAPSHOT", "ALL", "OPEN", "1"))[:7], "-NOPERM")
}
