package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// PlanDrain computes the reassignments that move every replica off node; pass them to Reassign to start them. It
// also returns the assignments of all partitions before the drain. It fails if node is not registered or a
// partition has no live broker to move to.
func PlanDrain(ctx context.Context, cl Client, node int32) (moves, current []Assignment, err error) {
	c, err := DescribeCluster(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	if !slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Node == node }) {
		return nil, nil, fmt.Errorf("no broker %d is registered\nList brokers with: highwater cluster describe", node)
	}
	if err := CheckSeesAllTopics(ctx, cl); err != nil {
		return nil, nil, err
	}
	current, err = ListAssignments(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	var others []int32
	for _, b := range c.Brokers {
		if b.Node != node && !b.Fenced && b.Error == "" {
			others = append(others, b.Node)
		}
	}
	shards, err := ReadShardMap(ctx, cl, others)
	if err != nil {
		return nil, nil, err
	}
	moves, stuck := chooseReplacements(node, c.Brokers, cordonedBrokers(ctx, cl), current, shards)
	if len(stuck) > 0 {
		return nil, nil, fmt.Errorf("%d partition(s) already have a replica on every other live broker that is not "+
			"cordoned: %s\nAdd a broker, or lower their replication factor with: highwater cluster reassign",
			len(stuck), summarize(stuck))
	}
	return moves, current, nil
}

// Cordon keeps new replicas off a broker, which need not be running (KIP-1066). It returns the command that undoes it.
func Cordon(ctx context.Context, cl Client, node int32) (undo string, err error) {
	changes := []ConfigChange{{Key: metadata.CordonedDirs, Value: new("*")}}
	if err := AlterBrokerConfigs(ctx, cl, node, changes, false); err != nil {
		return "", fmt.Errorf("cordon broker %d, so that it stays empty: %w", node, err)
	}
	for _, old := range changes[0].Before {
		if old.Source == SourceBroker && old.Value != nil && *old.Value != "*" {
			return fmt.Sprintf("highwater cluster config set %s --broker %d",
				quote.Shell(old.Key+"="+*old.Value), node), nil
		}
	}
	return uncordonCommand(node), nil
}

func uncordonCommand(node int32) string {
	return fmt.Sprintf("highwater cluster config unset %s --broker %d", metadata.CordonedDirs, node)
}

// checkDrained adds that warning. A cordon belongs to the node ID, so it would surprise the operator of a new broker.
func (c *Cluster) checkDrained(ctx context.Context, cl Client) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	empty := c.nodesWhere(func(b *Broker) bool { return b.Replicas == 0 && !b.Fenced && b.mayDescribe })
	cordoned, err := askBrokers(ctx, empty, func(node int32) (bool, error) { return isCordoned(ctx, cl, node) })
	c.noteFailure(finding.BrokerDrained.ID, err)
	drained := slices.DeleteFunc(empty, func(node int32) bool { return !cordoned[node] })
	if len(drained) > 0 {
		c.add(finding.BrokerDrained, len(drained), fmt.Sprintf(
			"brokers %v are cordoned, and stay empty. To use one again, run: %s", drained,
			uncordonCommand(drained[0])))
	}
}

// isCordoned reports whether all directories of a broker are cordoned.
func isCordoned(ctx context.Context, cl Client, node int32) (bool, error) {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, To(cl, node))
	if err == nil {
		err = ResponseError(resp.ErrorCode, nil)
	}
	if err != nil {
		return false, fmt.Errorf("describe the directories of broker %d: %w", node, err)
	}
	isOpen := func(d kmsg.DescribeLogDirsResponseDir) bool { return !d.IsCordoned }
	return len(resp.Dirs) > 0 && !slices.ContainsFunc(resp.Dirs, isOpen), nil
}

// CheckSeesAllTopics returns an error if ACLs may hide a topic from the user. Metadata omits such topics without an
// error, so a broker would look empty while it still holds their replicas. It asks for the invalid name *, which only
// an ACL for all topics covers. If the user may describe the cluster, Highwater also denies that name while another
// rule hides a topic.
func CheckSeesAllTopics(ctx context.Context, cl Client) error {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(event.ACLWildcard)}}}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
		return errors.New("this user may not describe all topics, so some replicas could be missed. If a rule hides " +
			"one, even a deleted one, the audit log names it: change that rule, or run as a super user")
	}
	return err
}

// cordonedBrokers returns the brokers whose directories are all cordoned.
func cordonedBrokers(ctx context.Context, cl Client) map[int32]bool {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	dirs, _ := DescribeLogDirs(ctx, cl) // without them, the controller rejects a cordoned broker and says so
	cordoned := map[int32]bool{}
	for _, d := range dirs {
		all, seen := cordoned[d.Broker]
		cordoned[d.Broker] = d.Cordoned && (all || !seen)
	}
	return cordoned
}

// chooseReplacements picks a replacement broker for each replica on node. stuck lists the partitions for which there
// is no candidate.
func chooseReplacements(
	node int32, brokers []Broker, cordoned map[int32]bool, all []Assignment, shards *ShardMap,
) (moves []Assignment, stuck []string) {
	c := &planner.Cluster{}
	for _, b := range brokers {
		c.Brokers = append(c.Brokers,
			planner.Broker{Node: event.NodeID(b.Node), Rack: b.Rack, Closed: b.Fenced || cordoned[b.Node]})
	}
	for i := range all {
		c.Partitions = append(c.Partitions, shards.Partition(&all[i]))
	}
	moves, pl := []Assignment{}, planner.New(c)
	for i := range all {
		s := &all[i]
		if !slices.Contains(s.Replicas, node) {
			continue
		}
		if _, refusal := pl.Replace(i, event.NodeID(node)); refusal != 0 {
			stuck = append(stuck, s.String())
			continue
		}
		moves = append(moves, Assignment{s.Topic, s.Partition, NodeIDs[int32](pl.Replicas(i))})
	}
	return moves, stuck
}

// NodeIDs converts a list of node IDs between the types of the protocol and of the core.
func NodeIDs[To, From ~int32](nodes []From) []To {
	converted := make([]To, len(nodes))
	for i, n := range nodes {
		converted[i] = To(n)
	}
	return converted
}
