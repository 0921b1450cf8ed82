package heal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// The margins below self.healing.disk.full.percent, in percentage points. The gaps keep replicas from moving back.
//
//	90   replicas move off the disk, and copies to it are withdrawn
//	85   replicas stop moving off it; the most that replacing a lost replica may fill it
//	80   the most that any other move may fill it
const (
	replaceMargin = 5
	moveMargin    = 10
)

// IsFilling reports whether a disk is too full to receive replicas, other than in place of lost ones.
func IsFilling(settings *metadata.Settings, d event.DirSpace) bool {
	return d.Size > 0 && d.Size-d.Free >= d.Size/100*(settings.Int64(metadata.HealingFullPercent)-moveMargin)
}

// disk is a data directory as one pass sees it.
type disk struct {
	event.DiskLoad
	// arriving and leaving are the bytes of the reassignments to and from it. They count in full until the move has
	// finished and a report can show that.
	arriving, leaving int64
	movable           []sizedIndex // set by listMovable
}

// sizedIndex is an index in Pass.partitions, with the size of that partition.
type sizedIndex struct {
	index int
	bytes int64
}

func (d *disk) used() int64 { return d.Size - d.Free }

// fullAt returns the bytes in use at which d is margin percentage points from being full.
func (v *Pass) fullAt(d *disk, margin int64) int64 {
	return d.Size / 100 * (v.Settings.Int64(metadata.HealingFullPercent) - margin)
}

func (n *node) diskWith(store event.UUID) int {
	return slices.IndexFunc(n.disks, func(d disk) bool { return slices.Contains(d.Stores, store) })
}

// storeOf returns the store in which n has, or would put, its replica of p. It is zero if that is unknown.
func (v *Pass) storeOf(n *node, p *partition) event.UUID {
	if n.broker == nil {
		return event.UUID{}
	}
	if shard, chosen := n.newShard(p); chosen {
		return n.broker.Directories[1+int(shard)]
	}
	return n.broker.StoreOf(p.topic.ID, p.Partition)
}

// emptiestShards returns those of the choices that are online and on the disk with the most free space. It returns nil
// if there is no such disk.
func (n *node) emptiestShards(choices []int) (shards []int) {
	best := -1
	for _, shard := range choices {
		switch i := n.diskWith(n.broker.Directories[1+shard]); {
		case i < 0 || n.broker.IsShardOffline(shard):
		case i == best:
			shards = append(shards, shard)
		case best < 0 || n.disks[i].Free > n.disks[best].Free:
			best, shards = i, []int{shard}
		}
	}
	return shards
}

// newShard returns the shard for a new replica of p on n. chosen is false if n has a replica, or hashing decides.
func (n *node) newShard(p *partition) (shard uint8, chosen bool) {
	if len(n.shards) == 0 || slices.Contains(p.Replicas, n.id) {
		return 0, false
	}
	return uint8(n.shards[metadata.HashShard(p.tp(), len(n.shards))]), true
}

func (v *Pass) storesOf(p *partition, nodes []event.NodeID) (stores []event.UUID) {
	for _, id := range nodes {
		stores = append(stores, v.storeOf(v.node(id), p))
	}
	return stores
}

// diskOf returns the disk of broker id's replica of p, or nil if it is unknown.
func (v *Pass) diskOf(id event.NodeID, p *partition) *disk {
	n := v.node(id)
	if i := n.diskWith(v.storeOf(n, p)); i >= 0 {
		return &n.disks[i]
	}
	return nil
}

// remedyOn returns the remedy for the replica of p on broker id. A full disk is the cause, and comes first.
func (v *Pass) remedyOn(id event.NodeID, p *partition, otherwise string) string {
	d := v.diskOf(id, p)
	if d == nil || d.used() <= v.fullAt(d, replaceMargin) {
		return otherwise
	}
	return fmt.Sprintf("Its disk there is %d%% full: free or add space. %s if that does not help",
		d.percent(), otherwise)
}

// targetDisk implements planner.Cluster.DiskOf.
func (v *Pass) targetDisk(n *node, p *partition) int {
	if v.isDown(n, p) || v.isStalled(n.id, p) || slices.Contains(p.hold.stalledOn, n.id) ||
		len(n.shards) == 0 && len(controller.ShardChoices(v.Image, n.broker)) > 0 {
		return -1
	}
	return n.diskWith(v.storeOf(n, p))
}

// reserve accounts for a reassignment in progress that adds p to some brokers, and removes it from some stores.
func (v *Pass) reserve(p *partition, to []event.NodeID, sources []event.UUID) {
	for _, id := range to {
		if !slices.Contains(p.ISR, id) {
			v.node(id).copies++
			v.node(id).copyBytes += p.load.Bytes
		}
		if d := v.diskOf(id, p); d != nil {
			d.arriving += p.load.Bytes
		}
	}
	v.release(sources, p.load.Bytes)
}

// reserveFinished accounts for a move that the reports may not show yet.
func (v *Pass) reserveFinished(m *move) {
	if t, meta := v.Image.StoredPartition(m.tp); meta != nil {
		for _, id := range m.to {
			if d := v.diskOf(id, &partition{Partition: meta, topic: t}); d != nil {
				d.arriving += m.bytes
			}
		}
	}
	v.release(m.sources, m.bytes)
}

func (v *Pass) release(stores []event.UUID, bytes int64) {
	for _, store := range stores {
		for _, n := range v.nodes {
			if i := n.diskWith(store); i >= 0 {
				n.disks[i].leaving += bytes
			}
		}
	}
}

// relieveDisks moves replicas off each disk that has become full, until it is replaceMargin below that.
func (v *Pass) relieveDisks() {
	var pl *planner.Planner
	for _, n := range v.nodes {
		if len(n.disks) == 0 || !n.isActive() {
			continue
		}
		before := n.report.filling
		n.report.filling = nil
		for i := range n.disks {
			d := &n.disks[i]
			if len(d.Stores) == 0 || d.used() <= v.fullAt(d, replaceMargin) ||
				d.used() < v.fullAt(d, 0) && !slices.Contains(before, d.Stores[0]) {
				continue
			}
			n.report.filling = append(n.report.filling, d.Stores[0])
			if v.isPaused() {
				v.waitFor(WaitPaused, n.id, 0, "a disk of broker %d is %d%% full, but self-healing is paused", n.id,
					d.percent())
				continue
			}
			if !slices.ContainsFunc(v.nodes, func(o *node) bool { return o != n && v.mayHaveRoom(o) }) {
				// Planning would try every replica on every broker, in every pass, for as long as the cluster is full.
				v.waitFor(WaitNoSpace, n.id, 0, "a disk of broker %d is %d%% full, and no other broker has room. Free "+
					"or add space, or shorten retention", n.id, d.percent())
				continue
			}
			if pl == nil {
				pl = v.newPlanner(moveMargin)
				v.listMovable()
			}
			v.relieve(pl, n, d)
		}
	}
}

// mayHaveRoom reports whether n could relieve another broker's disk, as far as is known.
func (v *Pass) mayHaveRoom(n *node) bool {
	hasRoom := func(d disk) bool { return d.used() < v.fullAt(&d, moveMargin) }
	return n.lacksReport() || v.canReceive(n) && slices.ContainsFunc(n.disks, hasRoom)
}

func (d *disk) percent() int64 { return d.used() / max(1, d.Size/100) }

// listMovable lists the replicas that could leave each disk that may be filling.
func (v *Pass) listMovable() {
	var filling []event.NodeID
	for _, n := range v.nodes {
		if slices.ContainsFunc(n.disks, func(d disk) bool { return d.used() > v.fullAt(&d, replaceMargin) }) {
			filling = append(filling, n.id)
		}
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		if p.load.Bytes == 0 || p.changed || p.hold.until != 0 || len(p.ISR) < len(p.Replicas)-1 {
			continue
		}
		for _, id := range p.Replicas {
			if !slices.Contains(filling, id) || len(p.ISR) < len(p.Replicas) && slices.Contains(p.ISR, id) {
				continue // the other replicas must be in sync
			}
			if d := v.diskOf(id, p); d != nil {
				d.movable = append(d.movable, sizedIndex{i, p.load.Bytes})
			}
		}
	}
}

// relieve starts the moves off one disk, the largest replicas first.
func (v *Pass) relieve(pl *planner.Planner, n *node, d *disk) {
	candidates := d.movable
	slices.SortFunc(candidates, func(a, b sizedIndex) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), a.index-b.index)
	})
	if len(candidates) == 0 && d.leaving == 0 {
		v.waitFor(WaitNoRelief, n.id, 0, "a disk of broker %d is %d%% full, but its replicas are empty, have moved "+
			"recently or have other replicas out of sync. Free or add space", n.id, d.percent())
	}
	excess := d.used() - d.leaving - v.fullAt(d, replaceMargin)
	for _, c := range candidates {
		p := &v.partitions[c.index]
		if excess <= 0 {
			return
		}
		if p.changed || v.waitsForSource(p, n.id) {
			continue
		}
		target, refusal := pl.Relieve(c.index, n.id)
		if refusal == 0 {
			excess -= p.load.Bytes
		}
		if v.waitsForTarget(p, n.id, target, refusal) {
			continue
		}
		v.setTarget(p, replaced(controller.TargetReplicas(p.Partition), n.id, target), event.MoveFillingDisk)
		v.out.Hit("heal/disk-relieved")
		v.act(ActionRelieve, n.id, 1, "%s moves from broker %d to broker %d, because the former's disk is %d%% full", p,
			n.id, target, d.percent())
	}
}
