package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// clientFaults are disruptive client behaviors.
var clientFaults = []faultSpec{
	{"vanishes with calls under way", []faultClass{rowClients}, 4, func(r *run, s *Step) bool {
		return r.disconnect(int(s.Roll) % r.p.Clients)
	}},
	{"a flush races everything", []faultClass{rowDelete}, 1, func(r *run, s *Step) bool {
		return r.sendCall(r.p.flushCall(r.p.Keys[s.Key].DB))
	}},
	{"writes while every copy of a key is away", []faultClass{rowBuffer}, 3, always(func(r *run, s *Step) { r.unplugReplicas(s) })},
	{"a long pipeline for one key", []faultClass{rowClients}, 2, (*run).sendPipeline},
	{"an expiry races everything", []faultClass{rowDelete}, 2, (*run).expireSoon},
}

// unplugReplicas disconnects every replica of the step's key, each for a different time.
func (r *run) unplugReplicas(s *Step) {
	p := r.p.Keys[s.Key].partition()
	for i, holder := range r.w.Holders(p) {
		n := int(holder)
		srv := r.w.Servers[n]
		r.hold(n, s.Millis+int64(s.Roll>>(8*i)&0xff)*10)
		r.markUnhealthy(n)
		srv.Unplugged = true
		srv.HangUp()
	}
}

// sendPipeline sends a deep pipeline of calls on one key.
func (r *run) sendPipeline(s *Step) bool {
	k := &r.p.Keys[s.Key]
	if k.Class == counter {
		return false
	}
	client := int(s.Roll) % r.p.Clients
	depth := []int{20, 60, 60, 400}[s.Roll>>8%4]
	if s.Roll>>10%512 == 0 {
		depth = 10_000
	}
	sent := false
	for i := range depth {
		in := step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: pipelineValue(s, i)}
		if i%5 == 4 {
			in.Cmd, in.Value = command.Get, nil
		}
		sent = r.sendCall(&oracle.Call{Client: client, Key: s.Key, In: in}) || sent
	}
	if len(r.pending) > 0 {
		r.cover(stateDeep)
	}
	return sent
}

// expireSoon gives a key a short TTL, so that its expiry races with the next steps.
func (r *run) expireSoon(s *Step) bool {
	k := &r.p.Keys[s.Key]
	if k.Class != expiring {
		return false
	}
	return r.sendCall(&oracle.Call{Client: int(s.Roll) % r.p.Clients, Key: s.Key, In: step.Input{
		Cmd: command.PExpire, DB: k.DB, Key: k.Name, Flags: command.PX, N: int64(1 + s.Roll>>8%200),
	}})
}
