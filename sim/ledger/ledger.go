package ledger

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/net/kafka"
)

// maxBatches is the number of batches after which a ledger records no more. Only clients from outside the simulator
// can reach it.
const maxBatches = 1 << 20

// Listener receives facts as the ledger records them.
type Listener interface {
	// Changed is called for each new state of a replica, which may be in the middle of a step.
	Changed(c Change)
	// Branching is called when a leader does not continue the committed path of p, or may not, from the given offset.
	// It reports whether an unclean election explains that. The ledger opens a branch only then.
	Branching(p *Partition, offset int64) bool
}

// Append is a batch that a replica is about to append. It is valid during the call of a hook.
type Append struct {
	Replica *Replica
	Data    record.Batch
	Batch   *Batch // as a leader appended it; nil if none did
	Reused  bool   // the replica is the leader, and an earlier batch had the same epoch and end offset
}

// Ledger holds the facts of one run.
type Ledger struct {
	listener   Listener
	codec      *kafka.Codec
	partitions map[event.TP]*Partition // never iterated
	ordered    []*Partition
	shards     [][][]*Replica // by node and shard, in the shard's order
	image      *metadata.Image
	batches    int

	// The step in progress.
	node    event.NodeID
	event   uint64
	now     event.Time
	touched []*Replica
	view    shard.ReplicaView // of the last Change; a copy here keeps the original off the heap
}

// New returns an empty ledger for a cluster. codec decodes the timestamps of batches, and may be nil.
func New(nodes int, codec *kafka.Codec, listener Listener) *Ledger {
	return &Ledger{
		listener: listener, codec: codec, partitions: map[event.TP]*Partition{}, shards: make([][][]*Replica, nodes),
	}
}

// Partition returns the history of tp, or nil if no image or replica has had it.
func (l *Ledger) Partition(tp event.TP) *Partition { return l.partitions[tp] }

// History is Partition, but returns an empty history instead of nil.
func (l *Ledger) History(tp event.TP) *Partition {
	if p := l.partitions[tp]; p != nil {
		return p
	}
	return &Partition{TP: tp, Branches: []*Branch{{}}}
}

// Partitions returns all partitions, including deleted ones, oldest first.
func (l *Ledger) Partitions() []*Partition { return l.ordered }

// Image returns the newest metadata image that any node has applied, or nil.
func (l *Ledger) Image() *metadata.Image { return l.image }

// Touched returns the replicas that the current step has changed and not removed.
func (l *Ledger) Touched() []*Replica { return l.touched }

// Declare returns the history of tp, which is empty if the ledger has not seen the partition yet.
func (l *Ledger) Declare(tp event.TP, name string) *Partition {
	p := l.partitions[tp]
	if p == nil {
		p = &Partition{
			TP: tp, Name: name, CreatedAt: l.event, Branches: []*Branch{{}},
			batches: map[position]*Batch{}, LeaderEpoch: -1,
		}
		l.partitions[tp] = p
		l.ordered = append(l.ordered, p)
	}
	return p
}

// Boot records that a node starts a process with the given number of shards, which have no replicas yet.
func (l *Ledger) Boot(node event.NodeID, shards int) {
	for _, p := range l.ordered {
		for _, r := range p.replicas {
			if r.Node == node {
				r.State = State{}
			}
		}
	}
	l.shards[node] = make([][]*Replica, shards)
}

// BeginStep names the node, the event number and the simulated time of the facts that follow.
func (l *Ledger) BeginStep(node event.NodeID, number uint64, now event.Time) {
	l.node, l.event, l.now = node, number, now
	for _, r := range l.touched {
		r.touched = false
	}
	l.touched = l.touched[:0]
}

// ObserveImage records a metadata image, and reports whether it is the newest so far. im may be nil.
func (l *Ledger) ObserveImage(im *metadata.Image) bool {
	if im == nil || l.image != nil && im.Offset() <= l.image.Offset() {
		return false
	}
	before := l.image
	l.image = im
	for _, p := range l.ordered {
		t := im.TopicNamed(p.Name)
		p.Deleted = p.Deleted || t == nil || t.ID != p.TP.Topic
	}
	for t := range im.StoredTopics() {
		if before != nil && before.StoredTopic(t.ID) == t {
			continue
		}
		for meta := range t.Partitions() {
			p := l.Declare(t.TP(meta.Number), t.FirstName())
			changed := p.assigned != nil && !slices.Equal(p.assigned, meta.Replicas)
			moved := p.assigned != nil && !slices.Equal(p.directories, meta.Directories)
			p.Reassigned = p.Reassigned || changed || moved || meta.IsReassigning()
			p.assigned, p.directories = meta.Replicas, meta.Directories
		}
	}
	return true
}

// ObserveShard records the replicas of a shard after one of its steps.
func (l *Ledger) ObserveShard(index int, sh *shard.Shard) {
	list, hosted := l.shards[l.node][index], sh.Hosted()
	stopping := sh.Store().State() != store.Ready
	for n := 0; n < len(hosted); n++ {
		current := countCurrent(list[n:], hosted[n:], stopping)
		if invariant.Expensive {
			l.checkCurrent(list[n:n+current], hosted[n:], stopping)
		}
		n += current
		if n == len(hosted) {
			break
		}
		view := hosted[n].View()
		if n == len(list) || list[n].Partition.TP != view.TP {
			r := l.replicaOf(&view)
			list = slices.DeleteFunc(list, func(other *Replica) bool { return other == r })
			list = slices.Insert(list, n, r)
		}
		l.observe(list[n], &view, stopping)
	}
	for _, gone := range list[len(hosted):] {
		gone.State, gone.touched = State{}, false
		l.touched = slices.DeleteFunc(l.touched, func(r *Replica) bool { return r == gone })
		l.listener.Changed(Change{Replica: gone})
	}
	l.shards[l.node][index] = list[:len(hosted)]
}

// checkCurrent panics if observe finds a change in a replica that countCurrent has counted.
func (l *Ledger) checkCurrent(list []*Replica, hosted []*shard.HostedReplica, stopping bool) {
	for i, r := range list {
		if view := hosted[i].View(); l.observe(r, &view, stopping) {
			panic("ledger: countCurrent has missed a change of " + r.Partition.String())
		}
	}
}

func (l *Ledger) replicaOf(view *shard.ReplicaView) *Replica {
	return l.Declare(view.TP, view.Replica.Assignment().Name).On(l.node)
}

// ObserveReplica records the state of a replica in the middle of a step.
func (l *Ledger) ObserveReplica(view *shard.ReplicaView) *Replica {
	r := l.replicaOf(view)
	l.observe(r, view, false)
	return r
}

// Append records that r is about to append data.
func (l *Ledger) Append(r *Replica, data record.Batch) Append {
	p, at := r.Partition, position{data.LeaderEpoch(), data.NextOffset()}
	known := p.batches[at]
	if r.Role != replica.Leader || l.batches == maxBatches {
		return Append{Replica: r, Data: data, Batch: known}
	}
	b := &Batch{
		Header: slices.Clone(data[:record.HeaderSize]), Base: data.BaseOffset(), Next: at.next, Epoch: at.epoch,
		Checksum: record.Checksum(data), AppendedAt: l.now,
	}
	if l.codec != nil {
		b.Timestamps = Timestamps(l.codec, data)
	}
	r.Path.extend(b)
	p.batches[at] = b
	l.batches++
	return Append{Replica: r, Data: data, Batch: b, Reused: known != nil}
}

// Trim records that r asks its store to delete the records below start.
func (l *Ledger) Trim(r *Replica, start int64) {
	if r.Role == replica.Leader {
		r.Partition.Trimmed = max(r.Partition.Trimmed, start)
	}
}

// Expire records that the leader r has decided that its tiered log exceeds its retention below start.
func (l *Ledger) Expire(r *Replica, start int64) {
	r.Partition.Expired = max(r.Partition.Expired, start)
}

// Timestamps returns the timestamps of the records of b by offset, with -1 for those that compaction has removed.
func Timestamps(codec *kafka.Codec, b record.Batch) []int64 {
	list, records := make([]int64, 0, b.Count()), codec.Records(b)
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		for len(list) < int(r.OffsetDelta) {
			list = append(list, -1)
		}
		if b.LogAppendTime() {
			list = append(list, b.MaxTimestamp())
		} else {
			list = append(list, b.BaseTimestamp()+r.TimestampDelta)
		}
	}
	return list
}
