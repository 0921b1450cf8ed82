package check

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// topics judges what a broker says of topics (O26, by K-3): what CreateTopics acknowledged exists for every request that comes later,
// through any connection; what Metadata showed exists for every later request of the same cell.
type topics struct {
	known   map[topicKey][]uint64      // by partition: the moment at which it was told; only looked up
	arrived map[event.RequestID]uint64 // when each request came; only looked up
	workers int                        // of the broker that runs now
}

// topicKey is a topic, by name or by id, as the connections of a cell know it.
type topicKey struct {
	worker int
	name   string
	id     event.UUID
}

// booted forgets: a restart ends every connection, and what was not acknowledged may be gone.
func (t *topics) booted(workers int) {
	t.workers = workers
	t.known, t.arrived = map[topicKey][]uint64{}, map[event.RequestID]uint64{}
}

func (t *topics) cellOf(requestID event.RequestID) int { return int(requestID.Conn) % t.workers }

// asked notes when a request came.
func (t *topics) asked(moment uint64, requestID event.RequestID) { t.arrived[requestID] = moment }

// learn notes that a topic was told of, with so many partitions. Doomed topics are deleted some time: of them nothing is promised.
func (t *topics) learn(h *fault.Header, moment uint64, worker int, name string, id event.UUID, partitions int) {
	for i := range h.Topics {
		if h.Topics[i].Doomed && h.Topics[i].Name == name {
			return
		}
	}
	for _, key := range []topicKey{{worker: worker, name: name}, {worker: worker, id: id}} {
		for len(t.known[key]) < partitions {
			t.known[key] = append(t.known[key], moment)
		}
	}
}

// answered learns from an answer, and judges it.
func (t *topics) answered(h *fault.Header, moment uint64, requestID event.RequestID, request, reply event.Body) finding {
	came, worker := t.arrived[requestID], t.cellOf(requestID)
	delete(t.arrived, requestID)
	switch answer := reply.(type) {
	case *event.CreateTopicsReply:
		for i := range answer.Topics {
			if r := &answer.Topics[i]; r.Code == event.CodeNone {
				for c := range t.workers {
					t.learn(h, moment, c, r.Name, r.ID, int(r.Partitions))
				}
			}
		}
	case *event.MetadataReply:
		for i := range answer.Topics {
			if r := &answer.Topics[i]; r.Code == event.CodeNone {
				t.learn(h, moment, worker, r.Name, r.ID, len(r.Partitions))
			} else if f := t.judge(came, worker, r.Name, r.ID, 0, r.Code); f != (finding{}) {
				return f
			}
		}
	case *event.ProduceReply:
		asked := request.(*event.Produce)
		for i := range answer.Partitions {
			p := &asked.Partitions[i]
			if f := t.judge(came, worker, p.Name, p.ID, p.Partition, answer.Partitions[i].Code); f != (finding{}) {
				return f
			}
		}
	case *event.FetchReply:
		about := answer.Named
		if about == nil {
			about = request.(*event.Fetch).Partitions
		}
		for i := range answer.Partitions {
			p := &about[i]
			if f := t.judge(came, worker, p.Name, p.ID, p.Partition, answer.Partitions[i].Code); f != (finding{}) {
				return f
			}
		}
	}
	return finding{}
}

// judge holds one item of an answer to what was told before its request came.
func (t *topics) judge(came uint64, worker int, name string, id event.UUID, partition int32, code event.Code) finding {
	if code != event.CodeUnknownTopicOrPartition && code != event.CodeUnknownTopicID {
		return finding{}
	}
	key := topicKey{worker: worker, name: name}
	if !id.IsZero() {
		key = topicKey{worker: worker, id: id}
	}
	told := t.known[key]
	if int(partition) >= len(told) || came <= told[partition] {
		return finding{}
	}
	return finding{"O26", fmt.Sprintf("a request that came at moment %d is told that %s%s-%d does not exist (code %d): "+
		"moment %d told that it does", came, name, idText(id), partition, code, told[partition])}
}

func idText(id event.UUID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}
