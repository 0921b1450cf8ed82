package controller

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// canHost reports whether broker n may lead tp or join its ISR.
func canHost(im *metadata.Image, n event.NodeID, tp event.TP) bool {
	b := im.Broker(n)
	if mutant.Enabled(mutant.OfflineShardLeads) {
		return b.IsActive()
	}
	return b.IsActive() && !im.IsOffline(n, tp)
}

// MarkOffline records the failed shards that a heartbeat reports, and treats their replicas like those of a fenced
// broker. It returns no records if there is nothing new. Only a new registration brings a shard back.
func (c *Controller) MarkOffline(im *metadata.Image, h *event.BrokerHeartbeat) []metadata.Record {
	b := im.Broker(h.Broker)
	if b == nil || b.Epoch != h.Epoch || len(h.Offline) <= len(b.Offline) { // the set only grows
		return nil
	}
	change := &metadata.BrokerRegistrationChangeRecord{Broker: b.Node, Epoch: b.Epoch, Offline: h.Offline}
	return deactivateBroker(Draft(im, []metadata.Record{change}), b.Node, change)
}

// lostReplica reports whether a broker that was registered as old, and now registers with r, has lost its copy of tp.
// Resharding changes the number and the IDs of the shards, but keeps the metadata store. A broker that gains shards
// keeps each replica in its store.
func lostReplica(im *metadata.Image, old *metadata.Broker, r *event.RegisterBroker, tp event.TP) bool {
	if mutant.Enabled(mutant.ReplacedShardTrusted) {
		return !sameDirectory(old, r)
	}
	next := &metadata.Broker{Node: r.Broker, Directories: r.Directories, Layout: r.Layout}
	if len(old.Directories) != len(r.Directories) && next.HashedShards() == 0 || len(r.Directories) < 2 {
		return !sameDirectory(old, r)
	}
	_, p := im.StoredPartition(tp)
	return old.StoreOf(tp.Topic, p) != next.StoreOf(tp.Topic, p)
}

// checkLayout returns why the layout of r does not fit its stores, or "".
func checkLayout(r *event.RegisterBroker) string {
	if r.Layout == nil {
		return ""
	}
	var listed []int
	for _, d := range r.Layout.Dirs {
		listed = append(listed, d.Shards...)
	}
	slices.Sort(listed)
	n := len(r.Directories) - 1
	if n < 1 || len(listed) != n || len(slices.Compact(listed)) != n || listed[n-1] != n-1 || r.Layout.Hashed > n {
		return fmt.Sprintf("the directories of broker %d do not list each of its %d shards once", r.Broker, n)
	}
	return ""
}

// SharesStore reports whether r has the ID of any of b's stores. Its sender is then b's next process, or runs on a copy
// of b's disk.
func SharesStore(b *metadata.Broker, r *event.RegisterBroker) bool {
	return slices.ContainsFunc(r.Directories, func(id event.UUID) bool {
		return slices.Contains(b.Directories, id) && !slices.Contains(r.Offline, id)
	})
}
