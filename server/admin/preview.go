package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// This file has the dry runs of the requests that the protocol cannot validate without applying them. Each reads the
// state that its request would change, and repeats the checks that this state decides.

// RecordsRefusal returns why the configs of a topic forbid DeleteRecords, or "".
func RecordsRefusal(configs map[string]string) string {
	switch policy := configs["cleanup.policy"]; {
	case configs[metadata.DeletionProtection] == "true":
		return "the topic has " + metadata.DeletionProtection + "=true"
	case configs[metadata.OriginConfig] != "":
		return "the topic is a read-only mirror"
	case strings.Contains(policy, "compact") && !strings.Contains(policy, "delete"):
		return "the topic has cleanup.policy=compact"
	}
	return ""
}

// RecordsPreview is what DeleteRecords would do to one partition.
type RecordsPreview struct {
	DeleteRecordsResult
	Offsets int64 `json:"offsets"` // how many it would delete
}

// PreviewDeleteRecords is the dry run of DeleteRecords.
func PreviewDeleteRecords(
	ctx context.Context, cl *kgo.Client, topic string, offset int64, partitions []int32,
) ([]RecordsPreview, error) {
	t, err := DescribeTopic(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	configs, err := TopicConfigs(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if p < 0 || int(p) >= len(t.Partitions) {
			return nil, fmt.Errorf("%w: topic %s has no partition %d", ErrInvalidArgument, topic, p)
		}
	}

	var previews []RecordsPreview
	for _, p := range t.Partitions {
		if len(partitions) > 0 && !slices.Contains(partitions, p.Partition) {
			continue
		}
		r := RecordsPreview{DeleteRecordsResult: DeleteRecordsResult{p.Partition, -1, RecordsRefusal(configs)}}
		switch {
		case r.Error != "":
		case p.Start < 0 || p.HighWatermark < 0:
			r.Error = "its offsets are unknown: " + p.Error
		case offset > p.HighWatermark:
			r.Error = fmt.Sprintf("the offset is above the high watermark %d", p.HighWatermark)
		case offset == event.HighWatermark:
			r.Start, r.Offsets = p.HighWatermark, p.HighWatermark-p.Start
		default:
			r.Start, r.Offsets = max(offset, p.Start), max(offset-p.Start, 0)
		}
		previews = append(previews, r)
	}
	return previews, nil
}

// MovePreview is what Reassign would do to one partition.
type MovePreview struct {
	Assignment         // with the replicas that it would have
	Before     []int32 `json:"replicas_before"`
	Deleted    []int32 `json:"deleted_replicas"`
}

// PreviewReassign is the dry run of Reassign. The controller may still refuse a replica on an offline disk, or the
// removal of one while too few others are in sync.
func PreviewReassign(ctx context.Context, cl *kgo.Client, moves []Assignment) ([]MovePreview, error) {
	all, err := ListAssignments(ctx, cl)
	if err != nil {
		return nil, err
	}
	moving, err := ListReassignments(ctx, cl)
	if err != nil {
		return nil, err
	}
	registered, err := listBrokers(ctx, cl)
	if err != nil {
		return nil, err
	}
	fenced, seen := map[int32]bool{}, map[string]bool{}
	for _, b := range registered.Brokers {
		fenced[b.NodeID] = b.IsFenced
	}
	current, adding := map[string][]int32{}, map[string][]int32{}
	for _, a := range all {
		current[a.String()] = a.Replicas
	}
	for _, r := range moving {
		adding[r.String()] = r.Adding
	}

	previews := []MovePreview{}
	for _, m := range moves {
		p := MovePreview{Assignment: m, Before: current[m.String()]}
		if p.Before == nil {
			return nil, fmt.Errorf("partition %s does not exist", &m)
		}
		if seen[m.String()] {
			return nil, fmt.Errorf("partition %s is named more than once", &m)
		}
		seen[m.String()] = true
		if m.Replicas == nil { // a cancellation
			p.Replicas = Except(p.Before, adding[m.String()])
		} else if err := p.checkReplicas(fenced); err != nil {
			return nil, fmt.Errorf("partition %s cannot have the replicas %v: %w", &m, m.Replicas, err)
		}
		p.Deleted = Except(p.Before, p.Replicas)
		previews = append(previews, p)
	}
	return previews, nil
}

// checkReplicas returns why the controller would refuse p.Replicas. fenced has an entry for each registered broker.
func (p *MovePreview) checkReplicas(fenced map[int32]bool) error {
	for i, node := range p.Replicas {
		switch isFenced, registered := fenced[node]; {
		case !registered:
			return fmt.Errorf("no broker %d is registered", node)
		case slices.Contains(p.Replicas[:i], node):
			return fmt.Errorf("broker %d is named twice", node)
		case isFenced && !slices.Contains(p.Before, node):
			return fmt.Errorf("broker %d is fenced: start it first", node)
		}
	}
	if !slices.ContainsFunc(p.Replicas, func(node int32) bool { return !fenced[node] }) {
		return errors.New("none of them is running")
	}
	return nil
}

// Except returns the nodes that are not in excluded. The result is never nil.
func Except(nodes, excluded []int32) []int32 {
	return slices.DeleteFunc(append([]int32{}, nodes...), func(n int32) bool { return slices.Contains(excluded, n) })
}

// ElectionPreview is a change of leader that ElectLeaders would make.
type ElectionPreview struct {
	PartitionResult
	From int32 `json:"leader_before"` // -1 for none
	To   int32 `json:"leader"`
	// Logs is set for an unclean election. Every record that the log of To lacks would be lost.
	Logs []ReplicaLog `json:"logs,omitempty"`
}

// PreviewElections is the dry run of ElectLeaders. It omits the partitions that already have their preferred leader.
func PreviewElections(ctx context.Context, cl *kgo.Client, list []Selector, unclean int32) ([]ElectionPreview, error) {
	topics, err := readTopics(ctx, cl)
	if err != nil {
		return nil, err
	}
	chosen, err := ListAssignments(ctx, cl)
	if err == nil && len(list) > 0 {
		chosen, err = selectPartitions(chosen, list)
	}
	if err == nil && unclean >= 0 {
		err = checkUncleanCandidate(ctx, cl, chosen, unclean)
	}
	if err != nil {
		return nil, err
	}
	moving, _ := ListReassignments(ctx, cl) // unlike an election, this needs DESCRIBE on the cluster
	selected, removing := map[Selector]bool{}, map[Selector][]int32{}
	for _, a := range chosen {
		selected[Selector{a.Topic, a.Partition}] = true
	}
	for _, r := range moving {
		removing[Selector{r.Topic, r.Partition}] = r.Removing
	}

	previews := []ElectionPreview{}
	for _, t := range topics {
		for i := range t.Partitions {
			p, to := &t.Partitions[i], unclean
			key := Selector{t.Name, p.Partition}
			if staying := Except(p.Replicas, removing[key]); unclean < 0 && len(staying) > 0 {
				to = staying[0]
			}
			if !selected[key] || unclean < 0 && p.Leader == to {
				continue
			}
			if unclean >= 0 && p.Logs == nil {
				t.readLogs(ctx, cl)
			}
			previews = append(previews, previewElection(t.Name, p, to, unclean >= 0))
		}
	}
	return previews, nil
}

func previewElection(topic string, p *Partition, to int32, unclean bool) ElectionPreview {
	e := ElectionPreview{PartitionResult{Topic: topic, Partition: p.Partition}, p.Leader, to, p.Logs}
	switch {
	case !slices.Contains(p.Replicas, e.To) || slices.Contains(p.Offline, e.To):
		e.Error = fmt.Sprintf("broker %d has no replica that is online", e.To)
	case unclean && p.Leader >= 0:
		e.Error = "the partition has a leader"
	case !unclean && !slices.Contains(p.ISR, e.To):
		e.Error = fmt.Sprintf("broker %d is not in sync", e.To)
	}
	return e
}

// PreviewRemoveVoter is the dry run of RemoveVoter. It returns the voters that would remain. The controller also
// refuses if too many of those have failed within the last seconds.
func PreviewRemoveVoter(ctx context.Context, cl *kgo.Client, m MemberID) ([]QuorumMember, error) {
	if _, err := m.resolveDirectory(ctx, cl, true); err != nil {
		return nil, err
	}
	q, err := DescribeQuorum(ctx, cl)
	if err != nil {
		return nil, err
	}
	remaining := slices.DeleteFunc(q.Voters(), func(v QuorumMember) bool { return v.Node == m.Node })
	switch len(remaining) {
	case len(q.Voters()):
		return nil, fmt.Errorf("node %d is not a voter", m.Node)
	case 0:
		return nil, fmt.Errorf("node %d is the only voter", m.Node)
	}
	reachable := 0
	for _, v := range remaining {
		if v.Node == q.Leader || v.SinceFetchMs >= 0 && v.SinceFetchMs < maxVoterLagMs {
			reachable++
		}
	}
	if reachable <= len(remaining)/2 {
		return nil, fmt.Errorf("only %d of the %d remaining voters are reachable: start the others first", reachable,
			len(remaining))
	}
	return remaining, nil
}

// PreviewUnregister is the dry run of UnregisterBroker. It returns the partitions that would be left without one of
// their replicas, including those of deleted topics.
func PreviewUnregister(ctx context.Context, cl *kgo.Client, node int32) (partitions []string, err error) {
	c, topics, err := describeCluster(ctx, cl, false)
	if err != nil {
		return nil, err
	}
	switch i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.Node == node }); {
	case i < 0:
		return nil, fmt.Errorf("no broker %d is registered", node)
	case !c.Brokers[i].Fenced:
		return nil, fmt.Errorf("broker %d is still running: stop it first", node)
	}
	if err := CheckSeesAllTopics(ctx, cl); err != nil {
		return nil, err
	}
	trash, err := readTrash(ctx, cl)
	if err != nil {
		return nil, err
	}
	partitions = []string{}
	for _, t := range slices.Concat(topics, trash) {
		for _, p := range t.Partitions {
			if !slices.Contains(p.Replicas, node) {
				continue
			}
			partitions = append(partitions, fmt.Sprintf("%s-%d", t.Name, p.Partition))
			if len(Except(slices.Concat(p.ISR, p.ELR), []int32{node})) == 0 {
				return nil, fmt.Errorf("broker %d is the only eligible replica of %s-%d: restart it, or delete and "+
					"purge that topic first", node, t.Name, p.Partition)
			}
		}
	}
	return partitions, nil
}
