package world_test

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// Five brokers that lose two keep taking writes with acks=1, even if those two were the majority of the voters.
func TestLostVoters_LeadersStayWritable(t *testing.T) {
	for _, voters := range []int{3, 5} {
		for _, do := range []string{fault.DoKill, fault.DoPowerLoss} {
			if err := runLostVoters(t, voters, do); err != nil {
				t.Errorf("%d voters, %s: %v", voters, do, err)
			}
		}
	}
}

// runLostVoters returns an error unless every partition with a running leader acknowledges writes late in the outage.
func runLostVoters(t *testing.T, voters int, do string) error {
	t.Helper()
	const partitions, begins, settled, ends = 5, 4 * event.Second, 9 * event.Second, 12 * event.Second
	plan := fault.Cluster(5)
	h := &plan.Header
	h.Voters, h.Topics[0].Partitions, h.FaultsUntil = voters, partitions, ends
	for p := range int32(partitions) {
		op := fault.Op{Do: workload.DoProduce, Acks: 1, Partition: p, Client: len(h.Clients), Records: 1, Bytes: 16}
		h.Clients = append(h.Clients, fault.Client{
			Role: fault.Producer, InFlight: 1, Timeout: event.Second, Backoff: 100 * event.Millisecond,
			Bootstrap: []int{2, 3, 4},
		})
		for op.NotBefore = event.Second; op.NotBefore < ends; op.NotBefore += event.Second / 2 {
			plan.Ops = append(plan.Ops, op)
		}
	}
	for node := range 2 {
		plan.AddFaults(fault.Fault{
			Do: do, For: ends - begins, On: fault.Trigger{Node: node, Point: fault.AtEvent, Nth: 1, NotBefore: begins},
		})
	}
	var led, acknowledged [partitions]bool
	onReply := func(cl *cluster.Cluster, node int, _ event.RequestID, request, reply event.Body) {
		req, isProduce := request.(*event.Produce)
		if !isProduce || cl.Now() < settled || cl.Now() >= ends {
			return
		}
		for p := range cl.Image(node).TopicNamed(h.Topics[0].Name).Partitions() {
			led[p.Number] = p.Leader >= 2
		}
		if reply.(*event.ProduceReply).Partitions[0].Code == event.CodeNone {
			acknowledged[req.Partitions[0].Partition] = true
		}
	}
	r := world.Run(plan, world.Options{Hooks: cluster.Hooks{OnReply: onReply}})
	if r.Verdict != world.VerdictOK || len(r.Stale) > 0 {
		t.Fatalf("%s: %s; faults that never fired: %v", r.Checker, r.Text, r.Stale)
	}
	if led != acknowledged || led == [partitions]bool{} {
		return fmt.Errorf("partitions with a running leader: %v, with writes: %v", led, acknowledged)
	}
	return nil
}
