package ledger

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Partition is the history of one partition. Only the ledger may modify it.
type Partition struct {
	TP          event.TP
	Name        string
	CreatedAt   uint64     // event number at which the ledger first saw it
	Branches    []*Branch  // by epoch; never empty
	Elections   []Election // in the order in which the leaders took over
	LeaderEpoch int32      // highest in Elections, or -1
	Reassigned  bool       // its set of replicas or their shards have changed, or have been about to
	Deleted     bool       // some image since CreatedAt has lacked its topic
	Rewritten   int64      // some replica has compacted the records below this offset
	Compacted   bool       // the cleanup.policy of some replica has included compaction
	Trimmed     int64      // highest local log start offset that a leader has chosen
	Visible     int64      // highest Progress.Visible so far; a later leader may serve lower offsets again
	Expired     int64      // highest log start offset that a leader has chosen for the retention of a tiered log

	replicas    []*Replica          // by ascending node; see On
	batches     map[position]*Batch // never iterated
	assigned    []event.NodeID      // in the newest image
	directories []event.UUID        // those of assigned
}

// HasBatches reports whether a leader has ever appended to p.
func (p *Partition) HasBatches() bool { return len(p.batches) > 0 }

// position identifies a batch, because each leader epoch has one writer.
type position struct {
	epoch int32
	next  int64
}

// Election records that a replica began to lead.
type Election struct {
	Node  event.NodeID
	Epoch int32
	Event uint64
}

// Branch is what the leaders from one unclean election to the next have committed. A deposed leader may still extend
// its branch while the next one grows.
type Branch struct {
	Epoch     int32 // of its first leader
	Offset    int64 // it shares the records below this offset with the previous branch
	Committed Path
	Start     int64 // highest log start offset that its leaders have served; it may exceed the end of Committed
	// Opened is the event number at which a leader of this or a later branch first took over. From Settled on, every
	// replica has left the earlier branches. Both are 0 for the first branch, and Settled is math.MaxUint64 until then.
	Opened, Settled uint64
}

// String returns the topic name and the partition number.
func (p *Partition) String() string { return fmt.Sprintf("%s/%d", p.Name, p.TP.Partition) }

// On returns the replica of a node, whose State is zero if the node has none. It is created on first use, because most
// nodes of a large cluster never have the partition.
func (p *Partition) On(node event.NodeID) *Replica {
	at := 0
	for at < len(p.replicas) && p.replicas[at].Node < node {
		at++
	}
	if at == len(p.replicas) || p.replicas[at].Node != node {
		// Clipping makes Insert copy the list, over which a caller may be iterating.
		p.replicas = slices.Insert(slices.Clip(p.replicas), at, &Replica{Partition: p, Node: node})
	}
	return p.replicas[at]
}

// Replicas returns the replicas of all nodes that have ever had the partition, and possibly others, by ascending node.
func (p *Partition) Replicas() []*Replica { return p.replicas }

// Batch returns the batch of a leader epoch that ends at offset next, or nil.
func (p *Partition) Batch(epoch int32, next int64) *Batch { return p.batches[position{epoch, next}] }

// Newest returns the branch that the latest leader extends.
func (p *Partition) Newest() *Branch { return p.Branches[len(p.Branches)-1] }

// BranchAt returns the branch that the leader of an epoch extends.
func (p *Partition) BranchAt(epoch int32) *Branch {
	i := len(p.Branches) - 1
	for i > 0 && p.Branches[i].Epoch > epoch {
		i--
	}
	return p.Branches[i]
}

// continuesAfter reports whether the leader of a later epoch has taken over the branch of the given one.
func (p *Partition) continuesAfter(epoch int32) bool {
	return slices.ContainsFunc(p.Elections, func(e Election) bool {
		return e.Epoch > epoch && p.BranchAt(e.Epoch) == p.BranchAt(epoch)
	})
}

// BranchWith returns the newest branch on which all of path is committed, or nil.
func (p *Partition) BranchWith(path Path) *Branch {
	for _, b := range slices.Backward(p.Branches) {
		if b.Committed.HasPrefix(path) {
			return b
		}
	}
	return nil
}

// WasCutAfter reports whether an unclean election has abandoned committed batches that directly followed path.
func (p *Partition) WasCutAfter(path Path) bool {
	for i, b := range p.Branches[1:] {
		earlier := p.Branches[i].Committed
		if len(earlier) > len(path) && earlier.HasPrefix(path) && !b.Committed.HasPrefix(earlier[:len(path)+1]) {
			return true
		}
	}
	return false
}

// ReplacedAt returns the event number at which a leader first took over in an epoch after the last one that node has
// led. ok is false if none has.
func (p *Partition) ReplacedAt(node event.NodeID) (at uint64, ok bool) {
	last := int32(-1)
	for _, e := range p.Elections {
		if e.Node == node {
			last = max(last, e.Epoch)
		}
	}
	for _, e := range p.Elections {
		if e.Epoch > last {
			return e.Event, true
		}
	}
	return 0, false
}

// Settle records that every replica has left the earlier branches, and reports whether it did. It does not if the
// leader of the given epoch has yet to take over, or a replica is still in an epoch of an earlier branch. Nor does it
// before all replicas know that the recovery has ended: until then, a follower may lower its high watermark.
func (p *Partition) Settle(leaderEpoch int32, now uint64) bool {
	newest := p.Newest()
	for _, r := range p.replicas {
		if r.Log != nil && (r.Epoch < newest.Epoch || r.Recovering) {
			return false
		}
	}
	if p.LeaderEpoch < leaderEpoch {
		return false
	}
	for _, b := range p.Branches {
		b.Settled = min(b.Settled, now)
	}
	return true
}
