package check

import (
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// topicChecker checks topic visibility on one broker (topic-visibility; see K-3). A topic acknowledged by CreateTopics
// must exist for later requests on every connection. A topic returned by Metadata must exist for later requests to the
// same worker.
type topicChecker struct {
	known   map[topicKey][]uint64      // per partition, the event that first reported it; never iterated
	arrived map[event.RequestID]uint64 // event number of each request; never iterated
	workers int                        // in the current incarnation
}

// topicKey identifies a topic, by name or by ID, as seen through one worker.
type topicKey struct {
	worker int
	name   string
	id     event.UUID
}

// onBoot resets the checker. A restart closes all connections and may lose unacknowledged topics.
func (t *topicChecker) onBoot(workers int) {
	t.workers = workers
	t.known, t.arrived = map[topicKey][]uint64{}, map[event.RequestID]uint64{}
}

func (t *topicChecker) workerOf(requestID event.RequestID) int {
	return int(requestID.Conn) % t.workers
}

func (t *topicChecker) onRequest(eventNum uint64, requestID event.RequestID) {
	t.arrived[requestID] = eventNum
}

// recordTopic records that a response reported a topic. It ignores topics that the plan deletes.
func (t *topicChecker) recordTopic(
	h *fault.Header, eventNum uint64, worker int, name string, id event.UUID, partitions int,
) {
	if h.TopicNamed(name).ToDelete || strings.HasPrefix(name, fault.SharedPrefix) || name == workload.ErraticTopic ||
		fault.IsUndoTopic(name) {
		return
	}
	for _, key := range []topicKey{{worker: worker, name: name}, {worker: worker, id: id}} {
		for len(t.known[key]) < partitions {
			t.known[key] = append(t.known[key], eventNum)
		}
	}
}

// onReply records the topics that a response reports and checks its unknown-topic errors.
func (t *topicChecker) onReply(
	h *fault.Header, eventNum uint64, requestID event.RequestID, request, reply event.Body,
) violation {
	arrivedAt, worker := t.arrived[requestID], t.workerOf(requestID)
	delete(t.arrived, requestID)
	switch resp := reply.(type) {
	case *event.CreateTopicsReply:
		for i := range resp.Topics {
			if r := &resp.Topics[i]; r.Code == event.CodeNone && !r.ID.IsZero() { // not only validated
				for c := range t.workers {
					t.recordTopic(h, eventNum, c, r.Name, r.ID, int(r.Partitions))
				}
			}
		}
	case *event.MetadataReply:
		for i := range resp.Topics {
			if r := &resp.Topics[i]; r.Code == event.CodeNone {
				t.recordTopic(h, eventNum, worker, r.Name, r.ID, len(r.Partitions))
			} else if f := t.check(arrivedAt, worker, r.Name, r.ID, 0, r.Code); f != (violation{}) {
				return f
			}
		}
	case *event.ProduceReply:
		req := request.(*event.Produce)
		for i := range resp.Partitions {
			p := &req.Partitions[i]
			if f := t.check(arrivedAt, worker, p.Name, p.ID, p.Partition, resp.Partitions[i].Code); f != (violation{}) {
				return f
			}
		}
	case *event.FetchReply:
		about := resp.Named
		if about == nil {
			about = request.(*event.Fetch).Partitions
		}
		for i := range resp.Partitions {
			p := &about[i]
			if f := t.check(arrivedAt, worker, p.Name, p.ID, p.Partition, resp.Partitions[i].Code); f != (violation{}) {
				return f
			}
		}
	}
	return violation{}
}

// check fails if code denies a partition that was reported before the request arrived.
func (t *topicChecker) check(
	arrivedAt uint64, worker int, name string, id event.UUID, partition int32, code event.Code,
) violation {
	if code != event.CodeUnknownTopicOrPartition && code != event.CodeUnknownTopicID {
		return violation{}
	}
	key := topicKey{worker: worker, name: name}
	if !id.IsZero() {
		key = topicKey{worker: worker, id: id}
	}
	reported := t.known[key]
	if partition < 0 || int(partition) >= len(reported) || arrivedAt <= reported[partition] {
		return violation{}
	}
	return violated(property.TopicVisibility,
		"request received at event %d found no partition %s%s-%d (error %s), expected it to exist: a response "+
			"reported it at event %d", arrivedAt, name, idText(id), partition, code, reported[partition])
}

func idText(id event.UUID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}
