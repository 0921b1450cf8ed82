package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// stoppedReplica is a follower that has committed records from an offset on, which its leader lacks.
type stoppedReplica struct {
	node  int32
	from  int64
	epoch int32 // of the leader that lacked them, which may have been replaced since; -1 if unknown
}

// findStopped asks the given brokers which of their replicas have stopped. It returns those by partition, and the
// first error.
func findStopped(
	ctx context.Context, cl Client, nodes []int32, topics []Topic,
) (stopped map[Selector][]stoppedReplica, failed error) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	responses, failed := askBrokers(ctx, nodes, func(node int32) ([]kmsg.ListOffsetsResponseTopic, error) {
		hosted := func(p *Partition) bool { return slices.Contains(p.Replicas, node) }
		resp, err := probeMatching(topics, hosted, event.TimestampDivergence).RequestWith(ctx, To(cl, node))
		if err != nil {
			return nil, fmt.Errorf("ask broker %d for its stopped replicas: %w", node, err)
		}
		return resp.Topics, nil
	})
	stopped = map[Selector][]stoppedReplica{}
	for _, node := range slices.Sorted(slices.Values(nodes)) {
		for _, t := range responses[node] {
			for _, p := range t.Partitions {
				if at := (Selector{t.Topic, p.Partition}); p.ErrorCode == 0 && p.Offset >= 0 {
					stopped[at] = append(stopped[at], stoppedReplica{node, p.Offset, p.LeaderEpoch})
				}
			}
		}
	}
	return stopped, failed
}

// checkDiverged adds the finding for stopped followers.
func (c *Cluster) checkDiverged(ctx context.Context, cl Client, topics []Topic) {
	nodes := c.nodesWhere(func(b *Broker) bool { return !b.Fenced && b.Error == "" && b.mayDescribe })
	stopped, err := findStopped(ctx, cl, nodes, topics)
	c.noteFailure(finding.ReplicasDiverged.ID, err)
	var reasons []string
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, s := range stopped[Selector{t.Name, p.Partition}] {
				reasons = append(reasons,
					fmt.Sprintf("%s-%d on broker %d from offset %d", t.Name, p.Partition, s.node, s.from))
			}
		}
	}
	c.add(finding.ReplicasDiverged, len(stopped), "followers have stopped, because they "+
		"have committed records that their leader lacks, as after a restore of volume snapshots (run 'cluster "+
		"reconcile' to continue from the longest log): "+summarize(reasons))
}

// ReconcileOptions are the choices of Reconcile.
type ReconcileOptions struct {
	KeepLeader bool // continue from the leader's log instead of the longest stopped one
	Force      bool // proceed even if records may be discarded
	DryRun     bool
}

// Reconciliation is the result of Reconcile for one partition.
type Reconciliation struct {
	PartitionResult
	DivergesAt int64        `json:"diverges_at"`
	From       int32        `json:"from"` // the leader before
	To         int32        `json:"to"`   // the broker whose log continues
	Logs       []ReplicaLog `json:"logs"`
	// Losses says what is, or may be, discarded. It is empty if the log that continues has every record.
	Losses []string `json:"losses"`
}

// Reconcile elects the replica with the longest log in those of the selected partitions that have stopped followers.
// An empty list selects all. Unless opt.Force is set, a partition in which that may discard records gets an error.
func Reconcile(ctx context.Context, cl Client, list []Selector, opt ReconcileOptions) ([]Reconciliation, error) {
	chosen, err := ListAssignments(ctx, cl)
	if err == nil && len(list) > 0 {
		chosen, err = selectPartitions(chosen, list)
	}
	if err != nil {
		return nil, err
	}
	view, err := readView(ctx, cl)
	if err != nil {
		return nil, err
	}
	var nodes []int32
	for _, b := range view.cluster.Brokers {
		if !b.IsFenced {
			nodes = append(nodes, b.NodeID)
		}
	}
	all, err := findStopped(ctx, cl, nodes, view.topics)
	if err != nil {
		return nil, err
	}
	stopped := map[Selector][]stoppedReplica{}
	for _, a := range chosen {
		stopped[Selector{a.Topic, a.Partition}] = all[Selector{a.Topic, a.Partition}]
	}

	results := []Reconciliation{}
	for _, t := range view.topics {
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p Partition) bool {
			return len(stopped[Selector{t.Name, p.Partition}]) == 0
		})
		results = append(results, t.reconcile(ctx, cl, stopped, opt)...)
	}
	return results, nil
}

// reconcile compares the logs of every partition of t, and elects one. The controller refuses if the leader epoch or
// the ISR is no longer that of t, so a leader that could not commit during the comparison has committed nothing since.
func (t *Topic) reconcile(
	ctx context.Context, cl Client, stopped map[Selector][]stoppedReplica, opt ReconcileOptions,
) (results []Reconciliation) {
	minISR, failed := readMinISR(ctx, cl, []Topic{*t}, func(Partition) bool { return true })
	id, _ := t.uuid() // readTopics has encoded it
	t.readLogs(ctx, cl)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		r := p.planReconciliation(stopped[Selector{t.Name, p.Partition}], minISR[t.Name], opt.KeepLeader)
		r.Topic, r.Partition = t.Name, p.Partition
		op := &event.ForceLeader{
			TP: event.TP{Topic: id, Partition: p.Partition}, Leader: event.NodeID(r.To),
			LeaderEpoch: p.Epoch, ValidateOnly: opt.DryRun,
		}
		for _, node := range p.ISR {
			op.ISR = append(op.ISR, event.NodeID(node))
		}

		switch {
		case failed != nil:
			r.Error = ErrorText(failed)
		case len(r.Losses) > 0 && !opt.Force:
			r.Error = summarize(r.Losses) + ": save what you need, and accept the loss with --force"
		default:
			if err := Do(ctx, cl, op); err != nil {
				r.Error = ErrorText(err)
			}
		}
		results = append(results, r)
	}
	return results
}

// planReconciliation chooses the log of p that continues, and lists what the others would lose.
func (p *Partition) planReconciliation(stopped []stoppedReplica, minISR int, keepLeader bool) Reconciliation {
	hasStopped := func(node int32) bool {
		return slices.ContainsFunc(stopped, func(s stoppedReplica) bool { return s.node == node })
	}
	r := Reconciliation{DivergesAt: stopped[0].from, From: p.Leader, To: p.Leader, Logs: p.Logs, Losses: []string{}}
	for _, s := range stopped {
		r.DivergesAt = min(r.DivergesAt, s.from)
	}
	longest := ReplicaLog{Node: stopped[0].node, End: -1, Epoch: -1}
	for _, l := range p.Logs {
		if hasStopped(l.Node) && cmp.Or(cmp.Compare(l.Epoch, longest.Epoch), cmp.Compare(l.End, longest.End)) > 0 {
			longest = l
		}
	}
	if !keepLeader {
		r.To = longest.Node
	}

	// A later leader may have the records again, as when its real disk is back. Records from an epoch before the
	// followers stopped were not written in place of theirs.
	isPrefix := func(l ReplicaLog) bool {
		stoppedBefore := func(s stoppedReplica) bool { return s.epoch <= l.Epoch }
		return !keepLeader && l.Epoch == longest.Epoch && l.End <= longest.End &&
			!slices.ContainsFunc(stopped, stoppedBefore)
	}
	lose := func(format string, args ...any) { r.Losses = append(r.Losses, fmt.Sprintf(format, args...)) }
	for _, l := range p.Logs {
		switch onOtherSide := hasStopped(l.Node) == keepLeader; {
		case l.Error != "":
			lose("the log of broker %d cannot be compared (%s)", l.Node, l.Error)
		case onOtherSide && l.End > r.DivergesAt && !isPrefix(l):
			lose("broker %d loses its records at the offsets [%d, %d)", l.Node, r.DivergesAt, l.End)
		case !keepLeader && (l.Epoch > longest.Epoch || l.End > longest.End):
			lose("broker %d loses records of leader epoch %d", l.Node, l.Epoch)
		}
	}
	commits := p.Leader >= 0 && len(p.ISR) >= min(minISR, len(p.Replicas)) && !slices.ContainsFunc(p.ISR, hasStopped)
	if commits && !keepLeader {
		lose("broker %d still accepts writes, and loses those", p.Leader)
	}
	return r
}
