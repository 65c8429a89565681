package campaign

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// One run in largeOneIn has values that span several chunks. They are slow to copy and compare.
const largeOneIn = 20

// drawLarge gives some runs multi-chunk values, and limits so low that a few such values reach them.
func (p *Params) drawLarge() {
	rng := p.stream(0x1a49e)
	if rng.IntN(largeOneIn) > 0 {
		return
	}
	const chunk = wire.ChunkSize
	p.ValueBytes = pick(rng, []int{0, 0, 0, chunk + 5000}, []int{0, 20, 0, wire.LargeValue + 1, 3 * chunk}, []int{0, 0, chunk, chunk + chunk/2})
	c := &p.Config
	c.MaxValue = pick[int64](rng, 3*chunk, 4<<20)
	c.LargeBytes = pick[int64](rng, 1, chunk, 5*chunk)
	c.LaneBytes = pick[int64](rng, 3*chunk, 64<<20)
	c.BufferCap = pick[int64](rng, 2*chunk, 256<<20)
	p.Steps = min(p.Steps, 120)
	p.Weights[network] *= 3
}

// cutDuringLargeValue writes a multi-chunk value, and cuts the link to one replica after some chunks have
// arrived. It is skipped in runs without such values.
func (r *run) cutDuringLargeValue(s *Step) bool {
	k, size := &r.p.Keys[s.Key], slices.Max(r.p.ValueBytes)
	if k.Class != register || size <= wire.ChunkSize || int64(size) > r.p.Config.MaxValue {
		return false
	}
	holders := r.w.Holders(k.partition())
	srv := r.w.Servers[holders[int(s.Roll)%len(holders)]]
	r.w.Settle()
	w := sim.Weather{PerTick: 20_000 + int(s.Roll>>8%20_000), Until: r.now() + 200}
	srv.SetWeather(w, w)
	value := append(pipelineValue(s, 0), bytes.Repeat([]byte{'~'}, size-20)...)
	r.sendCall(&oracle.Call{Client: int(s.Roll) % r.p.Clients, Key: s.Key, In: step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: value}})
	r.advance(int64(s.Amount) * 20)
	srv.HangUp()
	srv.SetWeather(sim.Weather{}, sim.Weather{})
	r.markUnhealthy(int(srv.Number()))
	return true
}

// countLargeTransfers counts the states that transfers of large values reached.
func (r *run) countLargeTransfers() {
	t := &r.w.Transfers
	r.out.Seen[stateChunked] += uint32(t.Chunked)
	r.out.Seen[stateCutOff] += uint32(t.CutOff)
	r.out.Seen[stateWithdrawn] += uint32(t.Withdrawn)
}
