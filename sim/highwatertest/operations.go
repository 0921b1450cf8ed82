package highwatertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/group"
	"github.com/highwater-log/highwater/sim/world"
)

// This file has the faults that an operator causes in several steps. Each poll of the injector compares the cluster
// with the goal and sends the next request, so a step that another fault interrupts is repeated.

const (
	requestTimeout  = 2 * event.Second
	restartDowntime = event.Second
	// rebalanceTime exceeds the default heartbeat intervals of both group protocols, so that all members notice.
	rebalanceTime = 6 * time.Second
)

// operation is the progress of such a fault.
type operation struct {
	exchange *world.Exchange // the last request; nil if there is none
	sentAt   event.Time

	leader      []int        // MoveLeader: the first leader that it saw
	leave       kmsg.Request // ForceRebalance: removes the member
	restarted   int          // Restart: the number of brokers that have been told to stop
	incarnation int          // Restart: of the last of those, when it was told
}

// send sends a request, unless the previous one may still be answered.
func (o *operation) send(w *world.External, broker int, clientID string, req kmsg.Request) {
	if o.exchange != nil && !o.exchange.Done() && w.Now() < o.sentAt+requestTimeout {
		return
	}
	o.abandon()
	o.exchange, o.sentAt = w.Begin(broker, clientID, req), w.Now()
}

func (o *operation) abandon() {
	if o.exchange != nil {
		o.exchange.Close()
		o.exchange = nil
	}
}

// continueRestart stops the next broker if the cluster has recovered from the last. It reports whether all are done.
func (j *injection) continueRestart(w *world.External) (done bool) {
	o := &j.operation
	if o.restarted > 0 && w.Process(j.brokers[o.restarted-1]).Incarnation == o.incarnation {
		return false
	}
	if w.CheckRedundant() != nil {
		return false
	}
	if o.restarted == len(j.brokers) {
		return true
	}
	id := j.brokers[o.restarted]
	o.incarnation = w.Process(id).Incarnation
	o.restarted++
	w.Restart(id, restartDowntime)
	return false
}

// moveLeader returns nil once the leader has changed.
func (j *injection) moveLeader(w *world.External) error {
	o := &j.operation
	leader, err := j.target.resolve(w)
	if err != nil {
		return err
	}
	if o.leader != nil && o.leader[0] != leader[0] {
		j.brokers = o.leader
		o.abandon()
		return nil
	}
	topic, p, err := j.target.partition(w.LatestImage())
	if err != nil {
		return err
	}
	next := slices.IndexFunc(p.Replicas, func(id event.NodeID) bool {
		return id != p.Leader && slices.Contains(p.ISR, id) && w.Up(int(id))
	})
	if next < 0 || p.IsReassigning() {
		return fmt.Errorf("%s-%d has no other replica in sync, or is being reassigned", topic.Name, p.Number)
	}
	o.leader = leader
	var req kmsg.Request = &kmsg.ElectLeadersRequest{
		Version: 2, TimeoutMillis: 1000,
		Topics: []kmsg.ElectLeadersRequestTopic{{Topic: topic.Name, Partitions: []int32{p.Number}}},
	}
	if next > 0 {
		req = reassignment(topic.Name, p.Number, slices.Concat(p.Replicas[next:], p.Replicas[:next]))
	}
	o.send(w, int(p.Replicas[next]), "", req)
	return fmt.Errorf("the controller has not replaced the leader of %s-%d", topic.Name, p.Number)
}

func reassignment(topic string, partition int32, replicas []event.NodeID) kmsg.Request {
	item := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: partition}
	for _, id := range replicas {
		item.Replicas = append(item.Replicas, int32(id))
	}
	return &kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: 1000,
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{item}},
		},
	}
}

// viewGroup returns the coordinator of the group that t names, and the group's state there.
func viewGroup(w *world.External, t Target) (broker int, _ group.View, _ error) {
	coordinator, err := t.resolve(w)
	if err != nil {
		return 0, group.View{}, err
	}
	if w.Up(coordinator[0]) {
		groups, _, _ := w.Broker(coordinator[0]).Coordinators(0)
		for p := range groups.Loaded() {
			if view := p.State().(*group.Coordinator).View(t.name); len(view.Members) > 0 {
				return coordinator[0], view, nil
			}
		}
	}
	return 0, group.View{}, fmt.Errorf("group %q has no members, or its coordinator is not ready", t.name)
}

// joinGroup returns nil once the fault's consumer is a member of the group.
func (j *injection) joinGroup(w *world.External) error {
	broker, view, err := viewGroup(w, j.target)
	if err != nil {
		return err
	}
	o, name := &j.operation, fmt.Sprintf("force-rebalance-%08x", uint32(j.seed))
	for _, m := range view.Members {
		if !strings.HasPrefix(m.MemberID, name) {
			continue
		}
		o.leave = &kmsg.LeaveGroupRequest{Version: 2, Group: view.ID, MemberID: m.MemberID}
		if !m.Classic {
			o.leave = &kmsg.ConsumerGroupHeartbeatRequest{
				Version: 1, Group: view.ID, MemberID: m.MemberID, MemberEpoch: event.EpochLeave,
				RebalanceTimeoutMillis: -1,
			}
		}
		return nil
	}
	if view.State != "Stable" {
		return fmt.Errorf("group %q is in the state %s, not Stable", view.ID, view.State)
	}
	req, err := joinRequest(&view, name)
	if err != nil {
		return err
	}
	o.send(w, broker, name, req)
	return errors.New("the coordinator has not added the consumer")
}

// joinRequest returns a request that joins a group with the subscription of its first member.
func joinRequest(view *group.View, name string) (kmsg.Request, error) {
	model := &view.Members[0]
	if view.Type == "consumer" {
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: view.ID, MemberID: name, RebalanceTimeoutMillis: model.RebalanceMs,
			SubscribedTopicNames: model.Topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		if model.Regex != "" {
			req.SubscribedTopicRegex = &model.Regex
		}
		return req, nil
	}
	// Other assignors need user data that only their own clients can write.
	standard := []string{"range", "roundrobin", "sticky", "cooperative-sticky"}
	var subscription kmsg.ConsumerMemberMetadata
	if view.ProtocolType != "consumer" || !slices.Contains(standard, view.Protocol) ||
		subscription.ReadFrom(model.Metadata) != nil {
		return nil, fmt.Errorf("group %q has the type %s and the assignor %q, expected a consumer group that uses "+
			"KIP-848 or one of %s", view.ID, view.Type, view.Protocol, strings.Join(standard, ", "))
	}
	subscription = kmsg.ConsumerMemberMetadata{Topics: subscription.Topics}
	return &kmsg.JoinGroupRequest{
		Version: 3, // the last that joins without first asking for a member ID
		Group:   view.ID, SessionTimeoutMillis: model.SessionMs, RebalanceTimeoutMillis: model.RebalanceMs,
		ProtocolType: view.ProtocolType,
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: view.Protocol, Metadata: subscription.AppendTo(nil)}},
	}, nil
}

// leaveGroup removes the fault's consumer. If the coordinator is unavailable, the consumer's session expires instead.
func (j *injection) leaveGroup(w *world.External) {
	j.operation.abandon()
	if broker, _, err := viewGroup(w, j.target); err == nil {
		j.operation.send(w, broker, "", j.operation.leave)
	}
}
