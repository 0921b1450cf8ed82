package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

func TestPreconditions(t *testing.T) {
	out := &event.Buf{}
	for _, test := range []struct {
		name, number string
		call         func(leader, follower *node, a *event.Assignment)
	}{
		{"add twice", "H-19", func(n, _ *node, _ *event.Assignment) { n.set.Add(testTP, n, out) }},
		{"add to a stopped store", "H-19", func(n, _ *node, _ *event.Assignment) {
			n.store.Stop(n.cluster.now, out)
			n.set.Add(event.TP{Partition: 1}, n, out)
		}},
		{"replace a store in use", "H-19", func(n, other *node, _ *event.Assignment) {
			n.set.ReplaceStore(other.store)
		}},
		{"assign another partition", "H-19", func(n, _ *node, a *event.Assignment) {
			a.TP.Partition++
			n.set.Assign(n.p, a, out)
		}},
		{"assign to other brokers", "H-19", func(n, _ *node, a *event.Assignment) {
			a.Replicas = []event.NodeID{2}
			n.set.Assign(n.p, a, out)
		}},
		{"assign in another set", "H-19", func(n, other *node, a *event.Assignment) { n.set.Assign(other.p, a, out) }},
		{"append after removal", "H-19", func(n, _ *node, _ *event.Assignment) {
			n.set.Remove(testTP, out)
			n.set.Append(n.p, batchOfSize(1), out)
		}},
		{"append as a follower", "H-20", func(_, n *node, _ *event.Assignment) { n.append(batchOfSize(1)) }},
		{"trim as a follower", "H-20", func(_, n *node, _ *event.Assignment) { n.set.Trim(n.p, 0, out) }},
		{"trim uncommitted records", "H-7", func(n, _ *node, _ *event.Assignment) {
			n.append(batchOfSize(1))
			n.set.Trim(n.p, 1, out)
		}},
		{"restart as a follower", "H-20", func(_, n *node, _ *event.Assignment) { n.set.Restart(n.p, 5, nil, out) }},
		{"restart while serving", "H-21", func(n, _ *node, _ *event.Assignment) { n.set.Restart(n.p, 5, nil, out) }},
		{"inherit while serving", "H-21", func(n, _ *node, _ *event.Assignment) {
			n.set.InheritProducers(n.p, nil, out)
		}},
		{"decision without a proposal", "H-22", func(n, _ *node, _ *event.Assignment) {
			n.set.OnAlterPartitionReply(&event.AlterPartitionReply{Codes: make([]event.Code, 1)}, out)
		}},
		{"unknown read", "H-22", func(n, _ *node, _ *event.Assignment) {
			n.set.OnRead(&store.ReadDone{Read: store.Read{Cookie: readCookieBit}}, out)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, leader, follower := newPair()
			violation.Expect(t, test.number, func() { test.call(leader, follower, &c.assignment) })
		})
	}
}
