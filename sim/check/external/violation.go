package external

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file has what the checkers of package check share with these.

// Violation is the name of a property and a description of how it was violated. The zero value means no violation.
type Violation struct {
	Property property.Name
	Text     string
}

// Violated returns a violation with a formatted description.
func Violated(name property.Name, format string, args ...any) Violation {
	return Violation{name, pretty.Sprintf(format, args...)}
}

// Report reports f, if it is a violation, with the scopes in which a loss would explain it. It returns whether f was
// waived.
func Report(cl *cluster.Cluster, f Violation, scopes ...waiver.Scope) (waived bool) {
	return f != (Violation{}) && cl.Report(f.Property, f.Text, scopes...)
}

// OnTouched returns an OnStepped hook that calls check for each replica that the step has changed.
func OnTouched(
	check func(cl *cluster.Cluster, r *ledger.Replica, held *shard.ReplicaView),
) func(*cluster.Cluster, int) {
	var held shard.ReplicaView
	return func(cl *cluster.Cluster, _ int) {
		for _, r := range cl.Ledger().Touched() {
			held, _ = cl.Replica(r.Node, r.Partition.TP)
			check(cl, r, &held)
		}
	}
}

// TopicOn returns the topic with the given ID, or else name, in a node's metadata. It returns nil if there is none.
func TopicOn(cl *cluster.Cluster, node int, name string, id event.UUID) *metadata.Topic {
	im := cl.Image(node)
	switch {
	case im == nil:
		return nil
	case id.IsZero():
		return im.TopicNamed(name)
	}
	return im.Topic(id)
}

// ReplicaOn is TopicOn for the node's replica of a partition.
func ReplicaOn(cl *cluster.Cluster, node int, name string, id event.UUID, partition int32) *ledger.Replica {
	if t := TopicOn(cl, node, name, id); t != nil && t.Partition(partition) != nil {
		return cl.Ledger().Partition(t.TP(partition)).On(event.NodeID(node))
	}
	return nil
}

// ReadLogFiles returns the contents of a partition's segment files, without most records below the log start offset,
// which may be corrupt. A file that a clean stop should have removed shows up as repeated offsets.
func ReadLogFiles(cl *cluster.Cluster, node int, tp event.TP, l *log.Log) (data []byte) {
	future, isMoving := uint8(0), false
	if _, p := cl.Ledger().Image().StoredPartition(tp); p != nil {
		future, isMoving = p.FutureShard(event.NodeID(node))
	}
	for _, info := range cl.Disk(node).Files() {
		switch f := info.File; {
		case f.Kind != event.FileSegment || f.TP() != tp:
		case isMoving && f.Store.Index == future: // The move of a deleted topic stays unfinished.
			cl.Hit("check/future-replica-has-files")
		default:
			data = append(data, cluster.SegmentImage(cl.Disk(node), f)...)
		}
	}
	_, pos := l.Locate(l.Start())
	return data[min(pos, int64(len(data))):]
}
