package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// The Highwater-specific tagged fields of the registration records.
const (
	tagOffline = 10_000 // Broker.Offline
	tagLayout  = 10_010 // Broker.Layout
)

// TP returns the ID of partition n.
func (t *Topic) TP(n int32) event.TP { return event.TP{Topic: t.ID, Partition: n} }

// ShardDirectory returns the entry of Partition.Directories that assigns a replica to a shard. It is not the ID of the
// shard's store, because the assignment outlives a replaced disk.
func ShardDirectory(shard uint8) event.UUID { return event.UUID{14: 1, 15: shard} }

// MovingDirectory is ShardDirectory for a replica that also has a future replica in another shard.
func MovingDirectory(shard, future uint8) event.UUID { return event.UUID{13: future, 14: 2, 15: shard} }

func namesMove(id event.UUID) bool { return id == MovingDirectory(id[15], id[13]) }

func namesShard(id event.UUID) bool { return id == ShardDirectory(id[15]) || namesMove(id) }

// FutureShard returns the shard to which node's replica is moving. ok is false if it is not moving.
func (p *Partition) FutureShard(node event.NodeID) (shard uint8, ok bool) {
	i := slices.Index(p.Replicas, node)
	if i < 0 || i >= len(p.Directories) || !namesMove(p.Directories[i]) {
		return 0, false
	}
	return p.Directories[i][13], true
}

// Futures returns the future replicas of p, or nil.
func (p *Partition) Futures() (list []event.FutureReplica) {
	for i, id := range p.Directories {
		if namesMove(id) {
			list = append(list, event.FutureReplica{Node: p.Replicas[i], Shard: id[13]})
		}
	}
	return list
}

// AssignedShard returns the shard that the controller chose for node's replica. ok is false if it chose none.
func (p *Partition) AssignedShard(node event.NodeID) (shard uint8, ok bool) {
	i := slices.Index(p.Replicas, node)
	if i < 0 || i >= len(p.Directories) || !namesShard(p.Directories[i]) {
		return 0, false
	}
	return p.Directories[i][15], true
}

// HashedShards returns b's shard count before it first gained shards, or 0 if it never has or b is nil.
func (b *Broker) HashedShards() int {
	if b == nil || b.Layout == nil {
		return 0
	}
	return b.Layout.Hashed
}

// ShardOf returns the shard that owns partition p of a topic on node, which has the given number of shards: the one
// that the controller chose, or else that of HashShard among the node's original shards.
func (im *Image) ShardOf(node event.NodeID, shards int, topic event.UUID, p *Partition) uint8 {
	return shardOf(node, im.Broker(node).HashedShards(), shards, topic, p)
}

func shardOf(node event.NodeID, hashed, shards int, topic event.UUID, p *Partition) uint8 {
	if shard, ok := p.AssignedShard(node); ok && int(shard) < shards {
		return shard
	}
	if mutant.Enabled(mutant.AddedShardsRehash) {
		hashed = 0
	}
	if hashed > 0 {
		shards = min(shards, hashed)
	}
	return HashShard(event.TP{Topic: topic, Partition: p.Number}, shards)
}

// ShardCount returns the number of shards whose stores b has registered, and at least 1.
func (b *Broker) ShardCount() int { return max(1, len(b.Directories)-1) }

// ShardOf is Image.ShardOf for the shard count that b has registered.
func (b *Broker) ShardOf(topic event.UUID, p *Partition) uint8 {
	return shardOf(b.Node, b.HashedShards(), b.ShardCount(), topic, p)
}

// StoreOf returns the ID of the store that holds partition p of a topic on b, or zero if it is unknown.
func (b *Broker) StoreOf(topic event.UUID, p *Partition) event.UUID {
	if len(b.Directories) < 2 { // the metadata store, then each shard
		return event.UUID{}
	}
	return b.Directories[1+int(b.ShardOf(topic, p))]
}

// IsShardOffline reports whether the disk of one of b's shards is missing or has failed (KIP-858).
func (b *Broker) IsShardOffline(shard int) bool {
	return 1+shard < len(b.Directories) && slices.Contains(b.Offline, b.Directories[1+shard])
}

// IsOffline reports whether node's replica of tp is in an offline shard or, if it has none, whether a new one would be.
func (im *Image) IsOffline(node event.NodeID, tp event.TP) bool {
	b := im.Broker(node)
	if b == nil || len(b.Offline) == 0 {
		return false
	}
	_, p := im.StoredPartition(tp)
	if p == nil {
		p = &Partition{Number: tp.Partition}
	}
	if b.Layout == nil || slices.Contains(p.Replicas, node) {
		return b.IsShardOffline(int(b.ShardOf(tp.Topic, p)))
	}
	return !slices.ContainsFunc(im.OpenShards(b), func(shard int) bool { return !b.IsShardOffline(shard) })
}

// RequiredShards returns the lowest shard count with which node finds all its replicas, or 0 if they are spread by
// HashShard alone, which works with any count.
func (im *Image) RequiredShards(node event.NodeID) int {
	n := im.Broker(node).HashedShards()
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if shard, ok := p.AssignedShard(node); ok {
				future, _ := p.FutureShard(node)
				n = max(n, int(max(shard, future))+1)
			}
		}
	}
	return n
}
