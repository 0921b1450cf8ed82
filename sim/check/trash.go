package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// trashChecker checks the logs of topics that are deleted and undeleted. Package reference checks their metadata, and
// package coordinators their group offsets.
type trashChecker struct {
	deleted map[event.TP]bool // partitions that have been in the trash; never iterated
}

func attachTrash(*run) cluster.Hooks {
	c := &trashChecker{deleted: map[event.TP]bool{}}
	return cluster.Hooks{OnChange: c.onChange, OnAppend: c.onAppend, OnReply: c.onReply, OnEnd: c.onEnd}
}

func (c *trashChecker) onChange(_ *cluster.Cluster, change ledger.Change) {
	if r := change.Replica; r.Deleted {
		c.deleted[r.Partition.TP] = true
	}
}

// onAppend checks that a leader appends only markers in the trash (trash-records).
func (c *trashChecker) onAppend(cl *cluster.Cluster, a ledger.Append) {
	if a.Replica.Role != replica.Leader || !a.Replica.Deleted {
		return
	}
	if !a.Data.Control() {
		cl.Failf(property.TrashRecords, "broker %d appends records to %s in the trash", a.Replica.Node,
			a.Replica.Partition)
	}
	cl.Hit("trash/marker-appended")
}

// onReply checks that no earlier transaction of a producer is open once it has a new epoch (trash-transactions).
func (c *trashChecker) onReply(cl *cluster.Cluster, _ int, _ event.RequestID, request, reply event.Body) {
	if _, ok := request.(*event.InitProducerID); !ok {
		return
	}
	r := reply.(*event.InitProducerIDReply)
	if r.Code != event.CodeNone {
		return
	}
	for _, p := range cl.Ledger().Partitions() {
		if !fault.IsUndoTopic(p.Name) || cl.Ledger().Image().StoredTopic(p.TP.Topic) == nil {
			continue
		}
		last := lastBatchOf(p, r.ProducerID)
		if last == nil {
			continue
		}
		cl.Count(property.TrashTransactions)
		if last.Transactional() && !last.Control() && last.ProducerEpoch() < r.ProducerEpoch {
			report(cl, violated(property.TrashTransactions,
				"producer %d has reached epoch %d, but its transaction of epoch %d has no marker in %s", r.ProducerID,
				r.ProducerEpoch, last.ProducerEpoch(), p), append(cl.Ledger().CoordinatorDamage(), p.Loss())...)
		}
	}
}

// lastBatchOf returns the header of the last committed batch of a producer, or nil.
func lastBatchOf(p *ledger.Partition, producerID int64) (last record.Batch) {
	for _, b := range p.Newest().Committed {
		if b.Header.ProducerID() == producerID {
			last = b.Header
		}
	}
	return last
}

// onEnd checks that the leader of each partition that has been in the trash has every committed batch, unless
// retention may have deleted it (trash-records).
func (c *trashChecker) onEnd(cl *cluster.Cluster) {
	for _, p := range cl.Ledger().Partitions() {
		_, meta := cl.Ledger().Image().StoredPartition(p.TP)
		if !c.deleted[p.TP] || meta == nil || meta.Leader == metadata.NoLeader {
			continue
		}
		leader, committed := p.On(meta.Leader), p.Newest().Committed
		cl.Count(property.TrashRecords)
		if leader.Known && !leader.Path.HasPrefix(committed) {
			report(cl, violated(property.TrashRecords, "%s was committed up to offset %d, but its leader %d ends at %d",
				p, committed.End(), meta.Leader, leader.End), p.Loss())
		}
	}
}
