package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// maxDenseOps limits the operations of one client. A run that has so many reaches its limit of events first.
const maxDenseOps = 1500

// denseClients adds clients to a plan of the profile fault.Dense.
type denseClients struct {
	*fault.Seq
	plan *fault.Plan
}

// AddDenseClients adds the clients of a dense run to p, with enough operations to outlast its faults.
func AddDenseClients(p *fault.Plan, work fault.DenseWork) {
	d := denseClients{fault.KnobDenseClients.Rand(p.Header.Seed).Seq(), p}
	switch work.Load {
	case fault.SingleWrite:
		d.addProducer(fault.Client{Idempotent: true, InFlight: 1, Timeout: 5 * event.Second}, 70, -1)
	case fault.SteadyWrites:
		timeout := event.Time(d.Between(1000, 3000)) * event.Millisecond
		d.addProducer(fault.Client{Idempotent: true, InFlight: 5, Timeout: timeout}, 80, -1)
		d.addProducer(fault.Client{InFlight: 5, Timeout: event.Second}, 80, 1)
	case fault.DistantBroker:
		d.addProducer(fault.Client{Idempotent: true, InFlight: 5, Timeout: 3 * event.Second}, 25, -1)
	}
	d.add(fault.Client{Role: fault.Consumer, Timeout: event.Second, MaxWait: 100}, 500, func() fault.Op {
		if d.OneIn(3) {
			end := fault.Pick[int64](d.Seq, event.TimestampLatest, event.TimestampEarliest)
			return fault.Op{Do: DoListOffsets, Partition: d.partition(), Timestamp: end}
		}
		return fault.Op{Do: DoFetch, Partition: d.partition()}
	})

	admin := fault.Client{Role: fault.Admin, Timeout: event.Second}
	d.add(admin, 0, nil) // It only creates the topic.
	if d.OneIn(2) {
		d.add(admin, d.LogBetween(200, 2000), func() fault.Op {
			return fault.Op{Do: DoDeleteRecords, Partition: d.partition(), Percent: fault.Pick(d.Seq, 100, 100, 90)}
		})
	}
	if d.OneIn(2) { // The metadata log grows too.
		d.add(admin, 500, func() fault.Op {
			return fault.Op{Do: DoAlterConfig, Key: "flush.ms", Value: fault.Pick(d.Seq, "1", "77", "78", "79")}
		})
	}
	if work.ChangesMinISR {
		d.add(admin, 700, func() fault.Op {
			return fault.Op{Do: DoAlterConfig, Key: "min.insync.replicas", Value: fault.Pick(d.Seq, "1", "2", "3")}
		})
	}
	if p.Header.VoterChanges {
		d.add(admin, 700, func() fault.Op {
			return fault.Op{Do: DoChangeVoters, Partition: int32(d.Below(p.Header.Nodes))}
		})
	}
}

func (d denseClients) addProducer(c fault.Client, periodMs int, acks int16) {
	c.Role = fault.Producer
	size := fault.Pick(d.Seq, 32, 32, 1500)
	d.add(c, periodMs, func() fault.Op {
		return fault.Op{
			Do: DoProduce, Partition: d.partition(), Acks: acks, Records: d.Between(1, 2), Bytes: d.LogBetween(8, size),
		}
	})
}

// add adds c, whose operations come from draw and are periodMs apart on average. If draw is nil, it has none.
func (d denseClients) add(c fault.Client, periodMs int, draw func() fault.Op) {
	h := &d.plan.Header
	c.Backoff = event.Time(d.Between(50, 200)) * event.Millisecond
	c.Bootstrap = fault.UpTo(h.Nodes)
	h.Clients = append(h.Clients, c)
	if draw == nil {
		return
	}
	period := event.Time(periodMs) * event.Millisecond
	for range min(fault.DenseHorizon/period, maxDenseOps) {
		op := draw()
		op.Client, op.Pause = len(h.Clients)-1, event.Time(d.Below(int(2*period)))
		d.plan.Ops = append(d.plan.Ops, op)
	}
}

func (d denseClients) partition() int32 {
	return int32(d.Below(int(d.plan.Header.Topics[0].Partitions)))
}
