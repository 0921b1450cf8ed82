package txn

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// enforceFences aborts the transactions that involve the topics of a failback, and lists those that still lack markers.
// Once it lists none, there will be none: no later coordinator has an older image, or adds a fenced topic.
func (c *Coordinator) enforceFences(req *event.EnforceFences) event.Body {
	if f := c.runtime.Image().CheckFences(req); f.Code != event.CodeNone {
		return req.ErrorReply(f)
	}
	topics := map[event.UUID]bool{}
	for _, fence := range req.Fences {
		topics[fence.Topic] = true
	}
	isFenced := func(p partition) bool {
		topic, current := c.lookup(p)
		return current != nil && topics[topic.ID]
	}
	if mutant.Enabled(mutant.FailbackKeepsTxns) {
		clear(topics)
	}

	reply := &event.EnforceFencesReply{Partitions: []int32{c.runtime.TP().Partition}}
	producers := slices.Sorted(slices.Values(req.Producers))
	for _, id := range slices.Sorted(maps.Keys(c.txns)) {
		t := c.txns[id]
		_, hasOffsets := slices.BinarySearch(producers, t.producer.ID)
		unfinished := t.state == event.TxnOngoing || t.prepared()
		if !unfinished || !hasOffsets && !slices.ContainsFunc(t.partitions, isFenced) {
			continue
		}
		reply.Transactions = append(reply.Transactions, string(id))
		if t.state == event.TxnOngoing && !req.ListOnly {
			t.abortForFailback()
		}
	}
	if !req.ListOnly {
		c.runtime.ConfirmLeader()
	}
	return reply
}

// abortForFailback aborts an ongoing transaction and fences its producer, if that is possible now. The failback repeats
// its request until the transaction has ended.
func (t *transaction) abortForFailback() {
	switch {
	case t.runtime.Unwritable().Code != event.CodeNone: // This bounds the records of one request.
	case !t.canBump():
		t.coordinator.requestIDs()
	default:
		t.bump(noProducer())
		t.prepare(event.TxnPrepareAbort)
	}
}
