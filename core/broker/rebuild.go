package broker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// A cluster member rebuilds a shard whose store cannot be recovered:
//
//	the shard is offline     its replicas cannot lead or join an ISR, and its files stay as they are
//	the broker stops         once other brokers lead all partitions of the shard (K-21)
//	the caller sets the store aside, and starts the broker again with LogDir.SetAside
//	the shard has a new ID   the controller removes its replicas from each ISR and ELR, and they fetch their logs

// rebuildState tracks the shards whose stores are damaged.
type rebuildState struct {
	damaged     []int
	replaceable []int           // those of damaged for which the broker stops
	checked     *metadata.Image // the last image that was searched for only copies
	// notBefore is when the leaders that died before this broker registered are certain to be fenced.
	notBefore event.Time
}

// ReplaceableShards returns the damaged shards for which the broker has stopped. Call it after a clean halt.
func (b *Broker) ReplaceableShards() []int { return b.manager.rebuild.replaceable }

// noteDamage records why a failed shard cannot be recovered, unless reason is empty.
func (mm *metadataManager) noteDamage(shard int, reason string, out *event.Buf) {
	if reason == "" {
		return
	}
	mm.rebuild.damaged = append(mm.rebuild.damaged, shard)
	out.Audit(event.Audit{
		Request: fmt.Sprintf("shard-%d is damaged and offline. It is rebuilt once other brokers lead all its "+
			"partitions", shard),
		Detail: reason,
	})
}

// stopForRebuild begins a controlled shutdown if a damaged shard can be replaced, and reports whether it did.
func (mm *metadataManager) stopForRebuild(out *event.Buf) bool {
	r := &mm.rebuild
	if len(r.damaged) == 0 || r.checked == mm.image {
		return false
	}
	r.notBefore = cmp.Or(r.notBefore, mm.now+2*mm.times.session)
	if mm.now < r.notBefore {
		return false
	}
	r.checked = mm.image
	r.replaceable = slices.DeleteFunc(slices.Clone(r.damaged), mm.mayHoldOnlyCopy)
	if len(r.replaceable) == 0 {
		out.Hit("broker/damaged-shard-kept")
		return false
	}
	out.Hit("broker/shard-replaceable")
	mm.beginShutdown(out)
	return true
}

// mayHoldOnlyCopy reports whether a shard has a replica of a partition that no other broker leads.
func (mm *metadataManager) mayHoldOnlyCopy(shard int) bool {
	if mutant.Enabled(mutant.OnlyCopyDiscarded) {
		return false
	}
	me := mm.image.Broker(mm.node)
	for t := range mm.image.StoredTopics() {
		for p := range t.Partitions() {
			ledElsewhere := p.Leader != metadata.NoLeader && p.Leader != mm.node
			if !ledElsewhere && slices.Contains(p.Replicas, mm.node) && int(me.ShardOf(t.ID, p)) == shard {
				return true
			}
		}
	}
	return false
}
