package fault

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// Nearby returns the nth variation of p: the same operations and faults under a different schedule. Variation 0 runs
// exactly like p. The result has no verdict and shares unchanged slices with p.
//
// Every other variation changes disk and network latencies slightly. Some also move triggers, or redraw the seeds of
// the faults or of the run.
func (p *Plan) Nearby(n int) *Plan {
	q := &Plan{Header: p.Header, Ops: p.Ops, Faults: slices.Clone(p.Faults)}
	if n == 0 {
		return q
	}
	h := &q.Header
	s := Rand{key: rand.Mix3(h.Seed, rand.Label("nearby"), uint64(n))}.Seq()
	// move changes v by up to v/divisor+1. Zero means unset in all the fields, so it is neither changed nor produced.
	move := func(v, divisor int) int {
		if v <= 0 {
			return v
		}
		return s.Between(max(1, v-v/divisor-1), v+v/divisor+1)
	}
	for _, t := range []*event.Time{&h.Disk.Read, &h.Disk.Write, &h.Disk.Flush, &h.Net.Min, &h.PeerNet.Min} {
		*t = event.Time(move(int(*t), 16))
	}
	if s.OneIn(3) {
		h.Seed = s.Next() >> 32
	}
	rarity := Pick(s, 1, 3, 9)
	for i := range q.Faults {
		f := &q.Faults[i]
		if s.OneIn(rarity) {
			divisor := Pick(s, 2, 8, 32)
			f.On.Nth, f.On.Event = move(f.On.Nth, divisor), uint64(move(int(f.On.Event), divisor))
		}
		if f.Seed != 0 && s.OneIn(2*rarity) {
			f.Seed = s.Next()
		}
	}
	return q
}
