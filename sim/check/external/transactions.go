package external

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// txnOutcomes records which transactions clients were told had committed or aborted. The markers in the final logs
// must agree. Its maps are never iterated.
type txnOutcomes struct {
	// ended holds the acknowledged EndTxn requests of transaction version 2, where an epoch has one transaction.
	ended map[event.Producer]bool
	// served holds the batches in read_committed responses.
	served map[servedBatch]bool
}

type servedBatch struct {
	tp        event.TP
	offset    int64
	committed bool // a consumer would deliver it
}

func (c *txnOutcomes) onEnd(req *event.EndTxn, resp *event.InitProducerIDReply) {
	if req.Bump && resp.Code == event.CodeNone && len(c.ended) < maxSeen {
		c.ended[req.Producer] = req.Commit
	}
}

// onRead interprets a read_committed response as a consumer does.
func (c *txnOutcomes) onRead(tp event.TP, got *event.FetchPartitionReply) {
	aborted := slices.Clone(got.Aborted)
	for b, rest, err := record.Parse(slices.Concat(got.Records...)); err == nil; b, rest, err = record.Parse(rest) {
		covers := func(a event.AbortedTxn) bool { return a.ProducerID == b.ProducerID() && a.First < b.NextOffset() }
		if m, ok := b.Marker(); ok && !m.Commit {
			aborted = slices.DeleteFunc(aborted, covers)
		} else if b.Transactional() && !b.Control() && b.Count() > 0 && len(c.served) < maxSeen {
			c.served[servedBatch{tp, b.BaseOffset(), !slices.ContainsFunc(aborted, covers)}] = true
		}
	}
}

// checkLog checks the batches of a final log from the given offset. Markers may still be missing, because the
// coordinator writes them after its response. It passes each violation to fail, with the offset of the marker and
// whether that commits.
func (c *txnOutcomes) checkLog(tp event.TP, data []byte, from int64, fail func(Violation, int64, bool)) {
	var batches []record.Batch
	for b, rest, err := record.Parse(data); err == nil; b, rest, err = record.Parse(rest) {
		if b.Transactional() && b.BaseOffset() >= from {
			batches = append(batches, b)
		}
	}
	nextMarker := map[int64]bool{} // by producer: whether it commits
	markerAt := map[int64]int64{}
	for _, b := range slices.Backward(batches) {
		if m, ok := b.Marker(); ok {
			nextMarker[b.ProducerID()], markerAt[b.ProducerID()] = m.Commit, b.BaseOffset()
			continue
		}
		committed, marked := nextMarker[b.ProducerID()]
		want, ended := c.ended[event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}]
		var v Violation
		switch {
		case marked && ended && committed != want:
			v = Violated(property.PartialTransaction, "a marker with commit=%t, but EndTxn acknowledged %t", committed,
				want)
		case !committed && c.served[servedBatch{tp, b.BaseOffset(), true}]:
			v = Violation{property.AbortedRead, "no commit marker, but a read_committed fetch returned it"}
		case committed && c.served[servedBatch{tp, b.BaseOffset(), false}]:
			v = Violation{property.LostTransaction, "a commit marker, but a read_committed fetch listed it as aborted"}
		default:
			continue
		}
		v.Text = fmt.Sprintf("has a batch of producer %d at offset %d with %s", b.ProducerID(), b.BaseOffset(), v.Text)
		fail(v, cmp.Or(markerAt[b.ProducerID()], waiver.Unbounded-1), committed)
	}
}
