package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// The move of a deleted topic stays unfinished, so a broker can stop with two copies of a partition.
func TestReadLogFiles_OmitsAFutureReplica(t *testing.T) {
	plan := fault.Cluster(3)
	h := &plan.Header
	h.Shards, h.LogDirs, h.DiskChanges, h.FaultsUntil = 2, true, true, 4*event.Second
	h.Clients = append(h.Clients, fault.Client{Role: fault.Explorer, Timeout: event.Second, Bootstrap: fault.UpTo(3)})
	for i := range uint32(30) {
		plan.Ops = append(plan.Ops,
			fault.Op{Do: workload.DoProduce, Acks: -1, Records: 2, Bytes: 2000},
			fault.Op{Client: 3, Do: workload.DoMoveReplicas, NotBefore: 2 * event.Second, Variant: i + 1})
	}
	onStepped := func(cl *cluster.Cluster, node int) {
		for held := range cl.Replicas(node) {
			_, p := cl.Ledger().Image().StoredPartition(held.TP)
			if p == nil || len(p.Futures()) == 0 {
				continue
			}
			if _, isMoving := p.FutureShard(event.NodeID(node)); !isMoving {
				continue
			}
			next, data := int64(0), external.ReadLogFiles(cl, node, held.TP, held.Log)
			for b, rest, err := record.Parse(data); err == nil; b, rest, err = record.Parse(rest) {
				if b.BaseOffset() < next {
					t.Fatalf("broker %d: offset %d follows offset %d", node, b.BaseOffset(), next-1)
				}
				next = b.NextOffset()
			}
		}
	}
	r := world.Run(plan, world.Options{Probes: true, Hooks: cluster.Hooks{OnStepped: onStepped}})
	if r.Verdict != world.VerdictOK || !slices.Contains(r.Probes, "check/future-replica-has-files") {
		t.Errorf("%s %s: want a passing run in which a future replica has files", r.Line(), r.Text)
	}
}
