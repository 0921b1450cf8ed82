package world

import (
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// configureShare applies the limits of the plan's share group.
func configureShare(c *broker.Config, h *fault.Header, shards int) {
	if h.Transactions == nil && !h.Groups {
		c.Configs = append(c.Configs, groupConfigs(h, false)...)
	}
	set := func(key string, value int) {
		c.Configs = append(c.Configs, event.ConfigEntry{Key: "group." + key, Value: strconv.Itoa(value)})
	}
	set(metadata.ShareDeliveryLimit, h.Share.Deliveries)
	set(metadata.ShareMaxLocks, h.Share.Locks)
	set(metadata.ShareLockDuration, workload.ShareLockMs)
	set(metadata.ShareSessionTimeout, 2000)
	c.ShareBytes = h.Share.Memory * int64(shards)
}

// ShareExcused reports whether faults may have destroyed the share group's records, state or dead letters.
func (w *World) ShareExcused() bool {
	im := w.Image(0)
	for _, name := range []string{w.plan.Header.Topics[0].Name, metadata.OffsetsTopic, workload.DeadLetterTopic} {
		if im == nil || im.TopicNamed(name) == nil {
			continue
		}
		t := im.TopicNamed(name)
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			w.shareExcused = w.shareExcused || w.MayLose(t, p) || w.UncleanElected(tp)
		}
	}
	return w.shareExcused || w.Damaged()
}

func (w *World) startFinalShareConsumer() {
	if h, id := &w.plan.Header, len(w.clients); h.Share != nil && !w.ShareExcused() {
		w.addClient(workload.NewFinalShareConsumer(id, h), id)
		w.tickClient(id)
	}
}
