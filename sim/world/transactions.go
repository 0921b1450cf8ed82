package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// configureTransactions gives the broker small internal topics, whose markers expire quickly, and the plan's limits.
func configureTransactions(c *broker.Config, limits *fault.TxnLimits) {
	c.Configs = append(append(c.Configs, groupConfigs(false)...),
		event.ConfigEntry{Key: "transaction.state.log.num.partitions", Value: "2"},
		event.ConfigEntry{Key: "transaction.state.log.segment.bytes", Value: "4096"},
		event.ConfigEntry{Key: "log.cleaner.delete.retention.ms", Value: "20"})
	c.AbortedIndex, c.ProducerPageBytes, c.FirstProducerEpoch = limits.AbortedIndex, limits.PageBytes, limits.FirstEpoch
}

// MayHaveLostData reports whether damage or an unclean election excuses the loss of committed records in any partition.
func (w *World) MayHaveLostData() bool { return w.Damaged() || len(w.uncleanElected) > 0 }
