package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// topicChecker checks topic visibility on one broker (topic-visibility; see K-3). A topic acknowledged by CreateTopics
// must exist for later requests on every connection. A topic returned by Metadata must exist for later requests to the
// same worker. Both hold until its deletion is committed.
type topicChecker struct {
	cl      *cluster.Cluster
	ledger  *ledger.Ledger
	known   map[topicKey]knownTopic    // never iterated
	arrived map[event.RequestID]uint64 // event number of each request; never iterated
	workers int                        // in the current incarnation
}

// knownTopic is a topic that responses have reported.
type knownTopic struct {
	id       event.UUID
	reported []uint64 // by partition: the event number of the first report
}

// topicKey identifies a topic, by name or by ID, as seen through one worker.
type topicKey struct {
	worker int
	name   string
	id     event.UUID
}

// onBoot resets the checker. A restart closes all connections and may lose unacknowledged topics.
func (t *topicChecker) onBoot(l *ledger.Ledger, workers int) {
	t.ledger, t.workers = l, workers
	t.known, t.arrived = map[topicKey]knownTopic{}, map[event.RequestID]uint64{}
}

func (t *topicChecker) workerOf(requestID event.RequestID) int {
	return int(requestID.Conn) % t.workers
}

// onRequest records the arrival of a request whose response may deny that a topic exists.
func (t *topicChecker) onRequest(eventNum uint64, requestID event.RequestID, request event.Body) {
	switch request.(type) {
	case *event.Metadata, *event.Produce, *event.Fetch:
		t.arrived[requestID] = eventNum
	}
}

// recordTopic records that a response reported a topic.
func (t *topicChecker) recordTopic(eventNum uint64, worker int, name string, id event.UUID, partitions int) {
	for _, key := range []topicKey{{worker: worker, name: name}, {worker: worker, id: id}} {
		known := t.known[key]
		if known.id != id {
			known = knownTopic{id: id}
		} else if len(known.reported) >= partitions {
			continue
		}
		for len(known.reported) < partitions {
			known.reported = append(known.reported, eventNum)
		}
		t.known[key] = known
	}
}

// onReply records the topics that a response reports and checks its unknown-topic errors.
func (t *topicChecker) onReply(eventNum uint64, requestID event.RequestID, request, reply event.Body) violation {
	arrivedAt, worker := t.arrived[requestID], t.workerOf(requestID)
	delete(t.arrived, requestID)
	switch resp := reply.(type) {
	case *event.CreateTopicsReply:
		for i := range resp.Topics {
			if r := &resp.Topics[i]; r.Code == event.CodeNone && !r.ID.IsZero() { // not only validated
				for c := range t.workers {
					t.recordTopic(eventNum, c, r.Name, r.ID, int(r.Partitions))
				}
			}
		}
	case *event.MetadataReply:
		for i := range resp.Topics {
			if r := &resp.Topics[i]; r.Code == event.CodeNone {
				t.recordTopic(eventNum, worker, r.Name, r.ID, len(r.Partitions))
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
		about := cluster.FetchedPartitions(request.(*event.Fetch), resp)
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
	key := topicKey{worker: worker, name: name}
	if !id.IsZero() {
		key = topicKey{worker: worker, id: id}
	}
	reported, p := t.known[key].reported, t.ledger.Partition(event.TP{Topic: t.known[key].id})
	if partition < 0 || int(partition) >= len(reported) || arrivedAt <= reported[partition] || p != nil && p.Deleted {
		return violation{}
	}
	t.cl.Count(property.TopicVisibility)
	if code != event.CodeUnknownTopicOrPartition && code != event.CodeUnknownTopicID {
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
