package relay

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// queryAll sends query to every transaction coordinator. It calls done once, with the status from the one that has the
// producer ID. If none has it, the status is an error unless all of them have responded.
func (r *Relay) queryAll(query *event.QueryTxn, done func(*event.TxnStatus)) {
	var topic *metadata.Topic
	if r.image != nil {
		topic = r.image.TopicNamed(metadata.TransactionsTopic)
	}
	if topic == nil || topic.Count() == 0 {
		done(&event.TxnStatus{Code: event.CodeCoordinatorNotAvailable})
		return
	}

	merged := &event.TxnStatus{}
	remaining := topic.Count()
	collect := func(result event.Body) {
		status := result.(*event.TxnStatus)
		if merged.ID != "" {
			return // The owner has responded.
		}
		if status.ID != "" || status.Code != event.CodeNone {
			merged = status
		}
		remaining--
		if remaining == 0 || merged.ID != "" {
			done(merged)
		}
	}
	for number := range topic.Count() {
		one := *query
		one.Coordinator = topic.TP(number)
		r.route(request{&one, collect}, anyBroker)
	}
}

// queryDestination returns the partition whose coordinator serves query, or nil.
func (r *Relay) queryDestination(query *event.QueryTxn) (*metadata.Topic, *metadata.Partition) {
	topic, partition := r.image.Partition(query.Coordinator)
	if partition == nil || topic.Name != metadata.TransactionsTopic {
		return nil, nil
	}
	return topic, partition
}
