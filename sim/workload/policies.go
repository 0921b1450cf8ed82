package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/sim/fault"
)

// AddOversizedBatches makes some batches larger than a journal frame, and a few larger than the whole journal, if the
// stores allow that.
func AddOversizedBatches(h *fault.Header, ops []fault.Op) {
	s := fault.KnobOversizedBatches.Rand(h.Seed).Seq()
	for i := range ops {
		if op := &ops[i]; h.Store.LargestBatch > 0 && op.Do == DoProduce && s.OneIn(12) {
			op.Records, op.Extra = s.Between(1, 4), 0
			op.Bytes = s.Between(h.Store.MaxFrame/2, h.Store.MaxFrame*fault.Pick(s, 1, 1, 1, 1, 1, 4)) / op.Records
		}
	}
}

// policyConfigs returns the configs for the choices of fault.DrawPolicies.
func policyConfigs(t *fault.Topic) (list []kmsg.CreateTopicsRequestTopicConfig) {
	add := func(wanted bool, name, value string) {
		if wanted {
			list = append(list, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
	}
	add(t.Codec != "", "compression.type", t.Codec)
	add(t.Unclean, "unclean.leader.election.enable", "true")
	add(t.Throttled, "leader.replication.throttled.replicas", "*")
	add(t.Throttled, "follower.replication.throttled.replicas", "*")
	return list
}
