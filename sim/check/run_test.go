package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// The test provokes a violation by acknowledging a batch a second time at the next offset.
func TestHooks_ViolationFailsRun(t *testing.T) {
	p := plan(t, 3, "calm")
	h := newRun(p, Options{}).hooks()
	onReply := h.OnReply
	h.OnReply = func(cl *cluster.Cluster, node int, requestID event.RequestID, request, reply event.Body) {
		onReply(cl, node, requestID, request, reply)
		reported, ok := reply.(*event.ProduceReply)
		if !ok || reported.Partitions[0].Code != event.CodeNone {
			return
		}
		onReply(cl, node, requestID, request, produceReply(event.CodeNone, reported.Partitions[0].BaseOffset+1))
	}
	expectViolation(t, p, h, property.Idempotence)
}

// The shards of a sweep take the seeds in turn.
func TestSampled_SpreadsExpensiveCheckersOverShards(t *testing.T) {
	const shards, seedsPerShard = 16, 1600
	for shard := range uint64(shards) {
		recoveries, searches := 0, 0
		for i := range uint64(seedsPerShard) {
			opt := SampledOptions(shard + i*shards)
			if !opt.NoRecovery {
				recoveries++
			}
			if !opt.NoSearch {
				searches++
			}
		}
		if recoveries < 300 || recoveries > 500 || searches < 60 || searches > 140 {
			t.Errorf("shard %d: got %d recovery checks and %d searches, want about 400 and 100",
				shard, recoveries, searches)
		}
	}
}
