package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// PlanDrain computes the reassignments that move every replica off node; pass them to Reassign to start them. It
// also returns the assignments of all partitions before the drain. It fails if node is not registered or a
// partition has no live broker to move to.
func PlanDrain(ctx context.Context, cl *kgo.Client, node int32) (moves, current []Assignment, err error) {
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
	moves, stuck := chooseReplacements(node, c.Brokers, current)
	if len(stuck) > 0 {
		return nil, nil, fmt.Errorf("%d partition(s) already have a replica on every other live broker: %s\n"+
			"Add a broker, or lower their replication factor with: highwater cluster reassign",
			len(stuck), summarize(stuck))
	}
	return moves, current, nil
}

// CheckSeesAllTopics returns an error unless the user may describe a topic of any name. Metadata omits the other
// topics without an error, so a broker would look empty while it still holds their replicas. It asks for the invalid
// name *, which only an ACL for all topics covers.
func CheckSeesAllTopics(ctx context.Context, cl *kgo.Client) error {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(event.ACLWildcard)}}}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
		return errors.New("this user may not describe all topics, so some replicas could be missed")
	}
	return err
}

// chooseReplacements picks a replacement broker for each replica on node. stuck lists the partitions for which there
// is no candidate.
func chooseReplacements(node int32, brokers []Broker, all []Assignment) (moves []Assignment, stuck []string) {
	moves = []Assignment{}
	replicaCount, leaderCount := map[int32]int{}, map[int32]int{} // by broker
	count := func(s *Assignment, by int) {
		for _, n := range s.Replicas {
			replicaCount[n] += by
		}
		leaderCount[s.Replicas[0]] += by
	}
	for i := range all {
		count(&all[i], 1)
	}
	racks := map[int32]string{}
	for _, b := range brokers {
		racks[b.Node] = b.Rack
	}
	for i := range all {
		s := &all[i]
		at := slices.Index(s.Replicas, node)
		if at < 0 {
			continue
		}
		others := slices.Delete(slices.Clone(s.Replicas), at, at+1)
		candidates := slices.DeleteFunc(slices.Clone(brokers), func(b Broker) bool {
			return b.Fenced || slices.Contains(s.Replicas, b.Node)
		})
		if len(candidates) == 0 {
			stuck = append(stuck, s.String())
			continue
		}
		inRack := func(b Broker) (n int) { // other replicas already in b's rack
			for _, o := range others {
				if racks[o] == b.Rack {
					n++
				}
			}
			return n
		}
		best := slices.MinFunc(candidates, func(a, b Broker) int {
			lead := 0
			if at == 0 {
				lead = cmp.Compare(leaderCount[a.Node], leaderCount[b.Node])
			}
			return cmp.Or(cmp.Compare(inRack(a), inRack(b)), lead,
				cmp.Compare(replicaCount[a.Node], replicaCount[b.Node]), cmp.Compare(a.Node, b.Node))
		})
		next := Assignment{s.Topic, s.Partition, slices.Insert(others, at, best.Node)}
		count(s, -1)
		count(&next, 1)
		moves = append(moves, next)
	}
	return moves, stuck
}
