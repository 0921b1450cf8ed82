package fault

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"slices"
)

// LoadedAcks is the number of acknowledged batches from which a cluster counts as loaded.
const LoadedAcks = 10

// TimeFaultsByProgress makes each fault family wait for one of three numbers of acknowledged batches, from LoadedAcks
// up to half of batches, the number that the producers will send. Triggers otherwise count from the first boot, and
// most faults hit a cluster that has no records yet. The families that wait for the same number overlap.
func (p *Plan) TimeFaultsByProgress(batches int) {
	r := NewRand(p.Header.Seed, StreamProfile, rand.Label("delay"))
	s := r.Seq()
	acks := [...]int{s.Below(batches / 20), s.Below(batches / 5), s.Below(batches/2 - LoadedAcks)}
	for i := range p.Faults {
		f := &p.Faults[i]
		switch {
		case f.On.After != 0:
		case f.Target, f.On.Probe != "", f.Family == StaleLeader, f.Family == Churn:
			// These already wait for a time or a state, or need most of the batches afterwards.
			f.On.AfterAcks = LoadedAcks
		default:
			f.On.AfterAcks = LoadedAcks + acks[r.Below(rand.Label(string(f.Family)), len(acks))]
		}
		if f.On.Point == AtBoot && f.On.After == 0 {
			f.On.Nth = max(1, f.On.Nth-1) // The first boot no longer counts.
		}
	}
}

// ShortenOutages limits pauses and network faults in most plans to a little more than it takes to elect, fence and
// heal. The clients mostly wait during the rest of a longer one, which uses up the events for later faults.
func (p *Plan) ShortenOutages() {
	s := NewRand(p.Header.Seed, StreamProfile, rand.Label("shorten")).Seq()
	if s.OneIn(5) {
		return
	}
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Do == DoPause || f.Do == DoPartition || f.Do == DoBlock {
			f.For = min(f.For, event.Time(s.Between(2500, 5000))*event.Millisecond)
		}
	}
}

// IsScripted reports whether p has a scenario that follows its own script, and continues after the faults have ended.
func (p *Plan) IsScripted() bool {
	h := &p.Header
	awaitsRecovery := slices.ContainsFunc(p.Ops, func(op Op) bool { return op.Do == DoAwaitRecovery })
	return h.Outage != nil || awaitsRecovery || h.HasOverload() || p.IsMirror() ||
		h.Budgets != nil && h.Budgets.Abuse != "" || h.Healing != nil && h.Healing.Fault != ""
}

// DrawRest lets a third of the runs rest, and all with a small disk. A few rest for long enough for the preferred
// leaders to return. The source of a mirror never rests.
func DrawRest(p *Plan) {
	s := KnobRest.Rand(p.Header.Seed).Seq()
	if p.IsMirror() || !s.OneIn(3) && p.Header.SmallDisk == nil {
		return
	}
	p.Header.Rest = 500 * event.Millisecond
	if s.OneIn(16) {
		p.Header.Rest = 24 * event.Second
	}
}
