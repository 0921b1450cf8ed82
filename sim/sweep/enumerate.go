package sweep

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// crashPoints are the injection points at which Enumerate crashes the node.
var crashPoints = []fault.Point{
	fault.AtSubmit, fault.AtSubmitted, fault.AtCompleted, fault.AtDelivered, fault.AtReply, fault.AtReplied,
}

// crashKinds are a kill, which keeps completed writes, and power losses that keep none, some or all unflushed data.
// InFlight selects what happens to writes in flight.
var crashKinds = []fault.Fault{
	{Do: fault.DoKill, InFlight: disk.KeepSome},
	{Do: fault.DoPowerLoss, InFlight: disk.KeepNone, Data: disk.KeepNone, Meta: disk.KeepNone},
	{Do: fault.DoPowerLoss, InFlight: disk.KeepSome, Data: disk.KeepSome, Meta: disk.KeepSome},
	{Do: fault.DoPowerLoss, InFlight: disk.KeepAll, Data: disk.KeepAll, Meta: disk.KeepAll},
}

// Enumerated is one run of Enumerate, which crashed at the Nth occurrence of Point.
type Enumerated struct {
	Point  fault.Point
	Nth    int
	Plan   *fault.Plan
	Result *world.Result
}

// Enumerate runs the Small scenario once for every kind of crash at every occurrence of every crash point. It passes
// every run to each, and stops early if each returns false.
func Enumerate(seed uint64, run Run, each func(Enumerated) bool) (runs int, err error) {
	base, err := Small(seed)
	if err != nil {
		return 0, err
	}
	if r := run(base); r.Verdict != world.VerdictOK {
		return 0, fmt.Errorf("the scenario fails without any crash: %s: %s", r.Line(), r.Text)
	}
	for _, point := range crashPoints {
		for _, crash := range crashKinds {
			for nth := 1; ; nth++ {
				p := withCrash(base, point, nth, crash)
				r := run(p)
				if len(r.Stale) > 0 {
					break
				}
				runs++
				if !each(Enumerated{point, nth, p, r}) {
					return runs, nil
				}
			}
		}
	}
	return runs, nil
}

// Small returns a scenario short enough to enumerate: one producer, one consumer and a few batches on two partitions.
// Its sizes still cause segment rolls, direct writes and checkpoints.
func Small(seed uint64) (*fault.Plan, error) {
	p, err := world.Generate(seed, "calm")
	if err != nil {
		return nil, err
	}
	h := &p.Header
	h.Topics = []fault.Topic{{Name: "t", Partitions: 2, Segment: 32 << 10}}
	h.Clients = []fault.Client{
		{Role: fault.Producer, Idempotent: true, InFlight: 3, Timeout: 200 * event.Millisecond},
		{Role: fault.Consumer, Timeout: 200 * event.Millisecond, MaxWait: 5},
		{Role: fault.Admin, Timeout: 200 * event.Millisecond},
	}
	h.Turn, h.Net.Split = 2, 0
	h.Store.WriteBehind, h.Store.CheckpointAge, h.Store.InFlight, h.Store.Writing = 4<<10, 5*event.Millisecond, 2, 1
	h.Store.DirectBytes, h.Store.DirectWrites = 4096, 2
	p.Ops, p.Faults = nil, nil
	for i := range 14 {
		p.Ops = append(p.Ops, fault.Op{
			Client: 0, Do: "produce", Partition: int32(i % 2), Acks: -1, Records: 1 + i%3, Bytes: 700 * (i % 4),
		})
	}
	for i := range 8 {
		p.Ops = append(p.Ops, fault.Op{
			Client: 0, Do: "produce", Partition: int32(i % 2), Pause: 2 * event.Millisecond, Acks: -1, Records: 3,
			Bytes: 2400,
		})
	}
	for i := range 6 {
		p.Ops = append(p.Ops, fault.Op{Client: 1, Do: "fetch", Partition: int32(i % 2), Pause: event.Millisecond})
	}
	return p, nil
}

// withCrash returns a copy of base that crashes at the nth occurrence of point.
func withCrash(base *fault.Plan, point fault.Point, nth int, crash fault.Fault) *fault.Plan {
	p := *base
	f := crash
	f.ID, f.Family, f.Seed, f.For = 1, fault.Crash, uint64(nth), event.Millisecond
	f.On = fault.Trigger{Point: point, Nth: nth}
	p.Faults = []fault.Fault{f}
	p.Verdict = nil
	return &p
}
