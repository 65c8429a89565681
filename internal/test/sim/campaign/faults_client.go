package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// clientFaults are disruptive client behaviors.
var clientFaults = []faultSpec{
	{"disconnects with requests pending", []faultClass{rowClients}, 4, func(r *run, s *Step) bool {
		return r.clients.disconnect(int(s.Roll) % r.p.Clients)
	}},
	{"sends FLUSHDB", []faultClass{rowDelete}, 1, func(r *run, s *Step) bool {
		return r.clients.sendCall(r.p.flushCall(r.p.Keys[s.Key].DB))
	}},
	{"all replicas of a key are disconnected", []faultClass{rowBuffer}, 3, always(func(r *run, s *Step) {
		r.network.unplugReplicas(s)
	})},
	{"sends a deep pipeline on one key", []faultClass{rowClients}, 2, func(r *run, s *Step) bool { return r.clients.sendPipeline(s) }},
	{"sets a TTL of at most 200 ms", []faultClass{rowDelete}, 2, func(r *run, s *Step) bool { return r.clients.expireSoon(s) }},
}

// sendPipeline sends a deep pipeline of calls on one key.
func (cw *clientWorkload) sendPipeline(s *Step) bool {
	k := &cw.p.Keys[s.Key]
	if k.Class == counter {
		return false
	}
	client := int(s.Roll) % cw.p.Clients
	depth := []int{20, 60, 60, 400}[s.Roll>>8%4]
	if s.Roll>>10%512 == 0 {
		depth = 10_000
	}
	sent := false
	for i := range depth {
		in := step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: pipelineValue(s, i)}}
		if i%5 == 4 {
			in.Cmd, in.Value = command.Get, nil
		}
		sent = cw.sendCall(&oracle.Call{Client: client, Key: s.Key, In: in}) || sent
	}
	if len(cw.calls.pending) > 0 {
		cw.cover(stateDeep)
	}
	return sent
}

// expireSoon gives a key a short TTL, so that its expiry races with the next steps.
func (cw *clientWorkload) expireSoon(s *Step) bool {
	k := &cw.p.Keys[s.Key]
	if k.Class != expiring {
		return false
	}
	return cw.sendCall(&oracle.Call{Client: int(s.Roll) % cw.p.Clients, Key: s.Key, In: step.Input{
		Cmd: command.PExpire, DB: k.DB, Key: k.Name, Args: command.Args{Flags: command.PX, N: int64(1 + s.Roll>>8%200)},
	}})
}
