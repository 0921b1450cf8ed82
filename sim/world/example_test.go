package world_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// This example isolates a partition's leader from the other brokers while a producer writes. Clients can still reach
// it.
func Example() {
	plan := fault.Cluster(3)
	for range 20 {
		plan.Ops = append(plan.Ops, fault.Op{Do: "produce", Acks: -1, Records: 2, Pause: 100 * event.Millisecond})
	}
	plan.AddFaults(fault.Fault{
		Do: fault.DoPartition, Isolate: true, For: 5 * event.Second,
		On: fault.Trigger{Role: fault.RoleLeader, Point: fault.AtReplied, Nth: 5}, // after its fifth response
	})
	r := world.Run(plan, world.Options{})
	fmt.Println(r.Verdict, r.Injected, "acknowledged:", r.Acked)
	fmt.Println("my invariant:", onceInOrder(r.History))

	// Output:
	// ok map[partition:1] acknowledged: 20
	// my invariant: <nil>
}

// onceInOrder is a custom invariant: every acknowledged record appears exactly once and in produce order. It uses the
// final reads, which happen after all brokers have recovered.
func onceInOrder(ops []*history.Op) error {
	found := map[history.Value]int64{}
	for _, op := range ops {
		for _, r := range op.Records {
			if !op.Final {
				continue
			}
			if at, twice := found[r.Value]; twice {
				return fmt.Errorf("%v is duplicated at offsets %d and %d", r.Value, at, r.Offset)
			}
			found[r.Value] = r.Offset
		}
	}
	last := int64(-1)
	for _, op := range ops {
		for _, v := range op.Values {
			at, there := found[v]
			switch {
			case !op.Acked():
				continue
			case !there:
				return fmt.Errorf("%v was acknowledged at offset %d but is missing from the log", v, op.Offset)
			case at < last:
				return fmt.Errorf("%v is out of order: it is at offset %d, but an earlier record is at %d", v, at, last)
			}
			last = at
		}
	}
	return nil
}
