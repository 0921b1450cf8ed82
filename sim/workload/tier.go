package workload

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// AddTierToggles makes the admin turn tiering off and on again for the topics that ask for it.
func AddTierToggles(p *fault.Plan) {
	s := fault.KnobTierToggles.Rand(p.Header.Seed).Seq()
	admin := slices.IndexFunc(p.Header.Clients, func(c fault.Client) bool { return c.Role == fault.Admin })
	for i, t := range p.Header.Topics {
		for n := range s.Between(1, 4) {
			if t.Tiered != nil && t.Tiered.Toggled {
				p.Ops = append(p.Ops, fault.Op{
					Client: admin, Do: DoAlterConfig, Topic: i, Key: "remote.storage.enable",
					Value: strconv.FormatBool(n%2 == 1),
					Pause: event.Time(int64(s.LogBetween(1, 30))*p.Header.Tier.IntervalMs) * event.Millisecond / 4,
				})
			}
		}
	}
}

// tierConfigs returns the configs for the choices of fault.DrawTiering.
func tierConfigs(t *fault.TieredTopic) []kmsg.CreateTopicsRequestTopicConfig {
	if t == nil {
		return nil
	}
	configs := []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "remote.storage.enable", Value: new("true")},
		{Name: "remote.log.delete.on.disable", Value: new("true")},
		{Name: "local.retention.bytes", Value: &t.LocalBytes},
		{Name: "local.retention.ms", Value: &t.LocalMs},
	}
	if t.Lagged {
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: "remote.copy.lag.ms", Value: new("-1")})
	}
	return configs
}

// ProlongProduces aims most batches at the first partition, and spreads them over the outages of fault.StaleLeader.
func ProlongProduces(h *fault.Header, ops []fault.Op) {
	s := fault.NewRand(h.Seed, fault.StreamStaleLeader, 1).Seq()
	for i := range ops {
		if op := &ops[i]; mayWriteFirstTopic(h, op) && !s.OneIn(8) {
			op.Topic, op.Partition, op.Pause = 0, 0, event.Time(s.Between(50, 500))*event.Millisecond
			op.Acks = fault.Pick[int16](s, 1, 1, -1)
		}
	}
}
