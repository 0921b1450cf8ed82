package highwatertest

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// This file has the faults that an operator causes in several steps. Each poll of the injector compares the cluster
// with the goal and sends the next request, so a step that another fault interrupts is repeated.

const (
	requestTimeout  = 2 * event.Second
	restartDowntime = event.Second
)

// operation is the progress of such a fault.
type operation struct {
	exchange *cluster.Exchange // the last request; nil if there is none
	sentAt   event.Time

	leader      []int        // MoveLeader: the first leader that it saw
	leave       kmsg.Request // ForceRebalance: removes the member
	restarted   int          // Restart: the number of brokers that have been told to stop
	incarnation int          // Restart: of the last of those, when it was told
}

// send sends a request, unless the previous one may still be answered.
func (o *operation) send(w *simulation, broker int, clientID string, req kmsg.Request) {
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
func (j *injection) continueRestart(w *simulation) (done bool) {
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
func (j *injection) moveLeader(w *simulation) error {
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
