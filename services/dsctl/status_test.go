package main

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
)

func TestStatus(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{Ops: "127.0.0.1:0"})
	c.AwaitConverged()
	at := c.Router().OpsAddr()
	for _, step := range []struct {
		do     func()
		args   string
		status int
		want   string
	}{
		{func() {}, "status", exitOK, "All replicas are in sync.\n"},
		{func() { c.KillServer(1); c.AwaitState(1, "away") }, "status", exitNo, "Server 1 is down.\n"},
		{func() {}, "--json status", exitNo, `"level": "needy"`},
		{func() { c.KillServer(2); c.AwaitState(2, "away") }, "status", exitNo, "\n\nServers 1, 2 are down.\n"}, // below the verdict
		{func() { c.StopRouter() }, "status", exitFailed, "the router does not respond at " + at},
	} {
		step.do()
		out, notes, status := dsctl("127.0.0.1:1", append(strings.Fields(step.args), "--ops", at)...)
		if status != step.status || !strings.Contains(out+notes, step.want) {
			t.Errorf("%s: status %d: %s%s, want %s", step.args, status, out, notes, step.want)
		}
		for line := range strings.Lines(out) {
			if len(line) > 73 && step.args == "status" {
				t.Errorf("too wide for a terminal: %s", line)
			}
		}
	}
}

// Given the address of one router, dsctl must never report on another.
func TestStatusFollowsTheAddress(t *testing.T) {
	if ops, usual := defaultOpsAddr("db.example.com:6379"); ops != "db.example.com:8400" || !usual {
		t.Errorf("ops address is %s", ops)
	}
	at := embedtest.New(t, embed.RouterConfig{}).Router().ClientsAddr()
	if _, notes, status := dsctl(at, "status"); status != exitFailed || !strings.Contains(notes, "at "+at+": give its address with --ops") {
		t.Errorf("status %d: %s", status, notes)
	}
}
