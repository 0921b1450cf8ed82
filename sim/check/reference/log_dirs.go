package reference

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/waiver"
)

// isDown reports whether a replica's broker is fenced or its disk is offline.
func isDown(im *metadata.Image, id event.NodeID, tp event.TP) bool {
	return isFenced(im, id) || im.IsOffline(id, tp)
}

// diskErrors records, by shard, which errors the disk operations of one process have had.
type diskErrors struct {
	failed, wasFull [math.MaxUint8 + 1]bool
	anyWasFull      bool
	fullUntil       [math.MaxUint8 + 1]event.Time // until when a shard may reject writes for a lack of space
}

// fullSlack is how long a shard may take to try an allocation again.
const fullSlack = 1100 * event.Millisecond

func (d *diskErrors) note(ev *event.Event) {
	if m := ev.IO.Machine(); m.Role == event.RoleShard {
		switch ev.Status {
		case event.StatusOK, event.StatusShort, event.StatusNotFound:
		case event.StatusNoSpace:
			d.wasFull[m.Index], d.anyWasFull = true, true
			d.fullUntil[m.Index] = ev.Now + fullSlack
		default:
			d.failed[m.Index] = true
		}
	}
}

// noteFullStore notes that the current shard still waits for space, if its disk has been full.
func (m *Model) noteFullStore() {
	d := &m.node.disks
	sharesFullDisk := d.anyWasFull && !m.header.LogDirs
	if (d.wasFull[m.worker] || sharesFullDisk) && m.broker().Shard(m.worker).Store().Full() {
		d.fullUntil[m.worker] = m.now + fullSlack
	}
}

// diskExplainsError reports whether q may get a storage error for tp, which im routes to the current node. A failure
// concerns only its own shard, and a lack of space only the requests that write to that disk meanwhile.
func (m *Model) diskExplainsError(q *request, im *metadata.Image, tp event.TP) bool {
	writes := false
	switch q.body.(type) {
	case *event.Produce, *event.DeleteRecords:
		writes = true
	}
	_, p := im.StoredPartition(tp)
	shard := im.ShardOf(m.node.id, len(m.node.workers), tp.Topic, p)
	return m.node.disks.failed[shard] || writes && q.arrived < m.node.disks.fullUntil[shard]
}

// checkStoreChanges checks that a replica stops being electable when its shard is replaced (disk-isolation).
func (m *Model) checkStoreChanges(before, im *metadata.Image, tp event.TP, old, p *metadata.Partition) {
	if !m.header.LogDirs || old == nil {
		return
	}
	for _, id := range slices.Concat(p.ISR, p.ELR) {
		was, is := before.Broker(id), im.Broker(id)
		m.cl.Count(property.DiskIsolation)
		if was != nil && is != nil && was.StoreOf(tp.Topic, p) != is.StoreOf(tp.Topic, p) {
			m.unless(m.uncleanElection(m.partitions[tp])).failf(property.DiskIsolation,
				"broker %d stays electable for %s although its shard is new: %+v", id, tp, p)
		}
	}
}

// checkLogDirs checks a DescribeLogDirs response against the assignments, if they were stable meanwhile
// (disk-isolation).
func (m *Model) checkLogDirs(q *request, req *event.DescribeLogDirs, reply *event.DescribeLogDirsReply) {
	im, shards := m.node.workers[m.worker].images[q.image], len(m.node.workers)
	if !m.header.LogDirs || im == nil || im != m.broker().Image() {
		return
	}
	m.cl.Count(property.DiskIsolation)
	if len(reply.Dirs) != shards {
		m.failf(property.DiskIsolation, "describes %d directories, expected %d", len(reply.Dirs), shards)
		return
	}
	want := make([][]event.PartitionNamed, shards)
	for t := range im.Topics() {
		for p := range t.Partitions() {
			name, i := event.PartitionNamed{Name: t.Name, Partition: p.Number}, im.ShardOf(m.node.id, shards, t.ID, p)
			if slices.Contains(p.Replicas, m.node.id) && (req.All || slices.Contains(req.Partitions, name)) {
				want[i] = append(want[i], name)
				if future, moving := p.FutureShard(m.node.id); moving {
					want[future] = append(want[future], name)
				}
			}
		}
	}
	me := im.Broker(m.node.id)
	for i, d := range reply.Dirs {
		if d.Code == event.CodeKafkaStorageError {
			if !m.node.disks.failed[i] && !m.node.disks.wasFull[i] {
				m.unless(m.local(waiver.Files).Since(m.cl.Event())).failf(property.DiskIsolation,
					"describes directory %d as failed, but none of its operations has", i)
			}
			continue
		}
		stray := func(r event.ReplicaSize) bool { return !slices.Contains(want[i], r.PartitionNamed) }
		offline := slices.Contains(me.Offline, me.Directories[1+i])
		if d.Cordoned != isCordoned(im, m.node.id, i) {
			m.failf(property.ShardPlacement, "describes directory %d with cordoned=%t", i, d.Cordoned)
		}
		path := cluster.LogDirPath(i)
		if req.ByShard {
			path = shardPath(i)
		}
		if d.Code != event.CodeNone || offline || d.Path != path || len(d.Replicas) != len(want[i]) ||
			slices.ContainsFunc(d.Replicas, stray) {
			m.failf(property.DiskIsolation, "describes directory %d as %+v, expected offline=%t and %v", i, d, offline,
				want[i])
		}
	}
}

// checkReplicaMoves checks a response to AlterReplicaLogDirs. Until the broker has registered its layout, it must
// accept exactly the directory of each replica's shard.
func (m *Model) checkReplicaMoves(q *request, req *event.AlterReplicaLogDirs, reply *event.AlterReplicaLogDirsReply) {
	im, shards := m.routerImage(), len(m.node.workers)
	if im != nil && im.Broker(m.node.id) != nil && im.Broker(m.node.id).Layout != nil {
		m.checkControllerMoves(q, req, reply)
		return
	}
	for i := 0; im != nil && i < len(req.Replicas); i++ {
		r, got, want := &req.Replicas[i], reply.Codes[i], event.CodeLogDirNotFound
		p, _ := targetReplicas(im, r.PartitionNamed)
		for dir := range shards {
			switch {
			case !namesShard(r.Path, dir):
			case p == nil || !slices.Contains(p.Replicas, m.node.id):
				want = event.CodeReplicaNotAvailable
			case int(im.ShardOf(m.node.id, shards, im.TopicNamed(r.Name).ID, p)) != dir:
				want = event.CodePolicyViolation
			default:
				want = event.CodeNone
			}
		}
		var missing []waiver.Scope
		if got == event.CodeKafkaStorageError {
			missing = append(missing, m.local(waiver.Files).Since(m.cl.Event()))
		}
		if got != want {
			m.unless(missing...).failf(property.DiskIsolation, "moving %+v got %s, expected %s", *r, got, want)
		}
	}
}
