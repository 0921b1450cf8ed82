package fault

import "github.com/highwater-log/highwater/core/rand"

// DelayFaults makes each fault family wait for one of three numbers of acknowledged batches. Triggers otherwise count
// from the first boot, so that about half of the faults hit a cluster that has no records yet. The families that wait
// for the same number overlap.
func (p *Plan) DelayFaults() {
	r := NewRand(p.Header.Seed, StreamProfile, rand.Label("delay"))
	s := r.Seq()
	acks := [...]int{s.Between(3, 12), s.Between(8, 25), s.Between(15, 40)}
	for i := range p.Faults {
		f := &p.Faults[i]
		f.On.AfterAcks = acks[r.Below(rand.Label(string(f.Family)), len(acks))]
		if f.On.Point == AtBoot && f.On.After == 0 {
			f.On.Nth = max(1, f.On.Nth-1) // The first boot no longer counts.
		}
	}
}
