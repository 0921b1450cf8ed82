package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// UseLeaderAcks makes the producers write steadily with acks=1, so that a leader usually has acknowledged records that
// its followers lack. Clean stops are spread over the writes, so that they seldom cost the quorum. In a third of the
// plans the first stops overlap instead, and the broker that has stopped first is the first to return.
func UseLeaderAcks(p *fault.Plan) {
	for i := range p.Header.Clients {
		if c := &p.Header.Clients[i]; c.Role == fault.Producer {
			c.Idempotent = false
			c.Expires = false
		}
	}
	s := fault.NewRand(p.Header.Seed, fault.StreamReassign, 2).Seq()
	for i := range p.Ops {
		if op := &p.Ops[i]; op.Do == DoProduce {
			op.Acks = 1
			op.Pause = event.Time(s.LogBetween(1, 40)) * event.Millisecond
		}
	}
	acks, stops := 0, 0
	overlapping := fault.Pick(s, 0, 0, s.Between(2, p.Header.NodeCount()))
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Do == fault.DoStop {
			stops++
			if stops <= overlapping {
				f.For = event.Time(2+stops) * event.Second
				acks += 2 * fault.LoadedAcks
			} else {
				acks += 10 * fault.LoadedAcks
			}
			f.On.AfterAcks = acks
		}
	}
}
