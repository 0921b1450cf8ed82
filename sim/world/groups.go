package world

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/workload"
)

// groupConfigs returns short group timeouts and a small __consumer_offsets.
func groupConfigs() []event.ConfigEntry {
	return []event.ConfigEntry{
		{Key: "offsets.topic.num.partitions", Value: "2"},
		{Key: "offsets.topic.segment.bytes", Value: "4096"},
		{Key: "offsets.commit.timeout.ms", Value: "500"},
		{Key: "group.initial.rebalance.delay.ms", Value: "10"},
		{Key: "group.min.session.timeout.ms", Value: "1"},
		{Key: "group.consumer.heartbeat.interval.ms", Value: "50"},
		{Key: "group.consumer.assignment.interval.ms", Value: "20"},
		{Key: "group.consumer.session.timeout.ms", Value: strconv.Itoa(workload.GroupSessionMs)},
	}
}

// startFinalMembers adds a member to each group. The run cannot end until these own all partitions.
func (w *World) startFinalMembers() {
	for _, group := range workload.Groups() {
		id := len(w.clients)
		w.addClient(workload.NewFinalMember(id, &w.plan.Header, group), id)
		w.tickClient(id)
	}
}

// GroupHistory returns the group operations of all clients.
func (w *World) GroupHistory() (ops []workload.GroupOp) {
	for _, c := range w.clients {
		ops = append(ops, c.GroupHistory()...)
	}
	return ops
}
