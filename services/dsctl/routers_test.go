package main

import (
	"context"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/fakerouter"
)

func TestMayStopRouterNeedsProof(t *testing.T) {
	for want, fault := range map[string]func(list []client.Router){
		"":                                 func([]client.Router) {},
		"router 1 is down":                 func(list []client.Router) { list[1].State = client.Away },
		"router 1 is not syncing its disk": func(list []client.Router) { list[1].Syncs = 7 },
		"router 2 can't reach router 1":    func(list []client.Router) { list[2].Reaches = 0b001 },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			syncs := int64(0)
			routers := func(context.Context) ([]client.Router, error) {
				syncs++
				list := []client.Router{
					{Number: 0, State: client.Leads, Syncs: 1, Reaches: 0b110},
					{Number: 1, State: client.Follows, Syncs: syncs, Reaches: 0b101},
					{Number: 2, State: client.Follows, Syncs: syncs, Reaches: 0b011},
				}
				fault(list)
				return list, nil
			}
			v, err := mayStopRouter(t.Context(), routers, "router-0")
			if err != nil || v.MayStop != (want == "") || strings.Join(v.Why, "; ") != want {
				t.Errorf("got %+v, %v", v, err)
			}
		})
	}
}

func TestLeadWithoutAKnownLeader(t *testing.T) {
	router := fakerouter.Start(t, "127.0.0.1:0")
	router.SetReply("DS LEAD 1", "OK")
	router.SetReply("DS ROUTERS", fakerouter.Error("LOADING no router leads"))
	if notes, status := pollToTimeout(router, "routers lead 1"); status != exitFailed || !strings.Contains(notes, "no other leader has responded") {
		t.Errorf("status %d: %s", status, notes)
	}
}
