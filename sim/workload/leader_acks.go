package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// UseLeaderAcks makes the producers write steadily with acks=1, so that a leader usually has acknowledged records that
// its followers lack. Clean stops are spread over the writes, so that they seldom cost the quorum.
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
	acks := 0
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Do == fault.DoStop {
			acks += 10 * fault.LoadedAcks
			f.On.AfterAcks = acks
		}
	}
}
