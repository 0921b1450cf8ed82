package broker

import (
	"iter"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
)

// Image is the metadata that the broker has applied, nil before any; it never changes. For who compares brokers. It belongs to the thread of cell 0.
func (b *Broker) Image() *metadata.Image { return b.home.image }

// Leads tells the epoch of the metadata quorum, and whether this broker leads it: then it is the active controller. It belongs to the thread of
// cell 0.
func (b *Broker) Leads() (epoch int32, yes bool) {
	if b.home.log == nil {
		return -1, false
	}
	return b.home.log.Leads()
}

// Replicas yields what the broker holds of each partition, shard by shard, for who compares brokers. It is for shells that step all cells in one
// thread.
func (b *Broker) Replicas() iter.Seq[shard.Held] {
	return func(yield func(shard.Held) bool) {
		for _, c := range b.workers {
			for held := range c.shard.Replicas() {
				if !yield(held) {
					return
				}
			}
		}
	}
}

// Unlike lists where followers have other records than this broker, which leads them. It is for the same shells.
func (b *Broker) Unlike() (list []shard.Unlike) {
	for _, c := range b.workers {
		list = append(list, c.shard.Unlike()...)
	}
	return list
}

// Replica is what the broker holds of one partition. It is for the same shells.
func (b *Broker) Replica(tp event.TP) (held shard.Held, ok bool) {
	for _, c := range b.workers {
		if held, ok = c.shard.Replica(tp); ok {
			break
		}
	}
	return held, ok
}
