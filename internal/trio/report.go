package trio

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/build"
	"github.com/distributedstorage/ds/internal/glance"
	"github.com/distributedstorage/ds/internal/member"
)

// reportTime is how long the leader has to tell another router how the store is.
const reportTime = 2 * time.Second

// Report implements ops.Reporter. Who follows asks the leader, so all three say the same.
func (r *Router) Report(ctx context.Context, past bool) glance.Report {
	if r.Serves() {
		return r.current().core.Report(ctx, past)
	}
	_, leader, _ := r.standing()
	if leader >= 0 && leader != r.cfg.Number && r.Healthy() == nil {
		if rep, err := r.askReport(leader, past); err == nil {
			return rep
		}
	}
	rep := glance.Report{Version: build.Release, Now: time.Now().UnixMilli()}
	switch err := r.Ready(); {
	case err != nil:
		rep.Level, rep.Say, rep.About = glance.Failing, "Clients get errors", err.Error()
	case leader < 0:
		rep.Level, rep.Say, rep.About = glance.Healing, "A router is being elected", "Clients wait for that."
	default:
		rep.Level, rep.Say, rep.About = glance.Healing, fmt.Sprintf("Router %d does not serve yet", leader), "It is to lead. Clients wait for that."
	}
	return rep
}

// askReport has the leader make a report.
func (r *Router) askReport(leader int, past bool) (rep glance.Report, err error) {
	until := time.Now().Add(reportTime)
	conn, err := r.member.Pass(leader, member.Report, until)
	if err != nil {
		return rep, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(until)
	if err = json.NewEncoder(conn).Encode(past); err == nil {
		err = json.NewDecoder(conn).Decode(&rep)
	}
	return rep, err
}

// report answers askReport.
func (l *lead) report(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(reportTime))
	var past bool
	if json.NewDecoder(conn).Decode(&past) == nil {
		_ = json.NewEncoder(conn).Encode(l.core.Report(l.stay, past))
	}
}
