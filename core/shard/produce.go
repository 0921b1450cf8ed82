package shard

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// pendingProduce is a ShardProduce request in progress.
type pendingProduce struct {
	from       event.Machine
	requestID  event.RequestID
	key        uint64 // key in Shard.produces
	wall, date int64  // as in event.Event, when the request arrived
	txn        *event.ProduceTxn
	principal  string     // the client
	share      fair.Share // of the limits on producer IDs
	acks       int16
	next       int         // first item not yet attempted
	remaining  int         // items without a result
	closed     bool        // the response was sent, or the client disconnected
	converted  *conversion // of the item that waits for the store
	admitted   bool        // the next item no longer waits for followers
	preparing  bool        // it waits for a segment, not for a busy disk
	// response is filled in as items complete. Incomplete items have the code codePending.
	response event.ShardProduced
}

// singleProduce holds a single-partition request and its result in one allocation.
type singleProduce struct {
	pendingProduce
	result [1]event.ProducePartitionReply
}

const (
	// singlesPerAlloc is the number of single-partition requests allocated together.
	singlesPerAlloc = 32
	// smallBatch is the largest batch, in bytes, whose request shares an allocation. Without the limit, one live
	// request would keep its neighbors' large batches in memory.
	smallBatch = 4 << 10
)

// allocSingle allocates a single-partition request for a batch of the given size in bytes.
func (s *Shard) allocSingle(batch int) *singleProduce {
	if batch > smallBatch {
		return new(singleProduce)
	}
	if len(s.singles) == 0 {
		s.singles = make([]singleProduce, singlesPerAlloc)
	}
	l := &s.singles[0]
	s.singles = s.singles[1:]
	return l
}

func (s *Shard) newProduce(ev *event.Event, m *event.ShardProduce) *pendingProduce {
	var w *pendingProduce
	if n := len(m.Items); n == 1 {
		l := s.allocSingle(len(m.Items[0].Batch))
		w = &l.pendingProduce
		w.response.Results = l.result[:]
	} else {
		w = &pendingProduce{response: event.ShardProduced{Results: make([]event.ProducePartitionReply, n)}}
	}
	w.from, w.requestID, w.acks, w.remaining, w.response.Items = ev.From, ev.RequestID, m.Acks, len(m.Items), m.Items
	w.txn, w.wall, w.date = m.Txn, s.wall, s.date
	w.principal, w.share = m.Principal, fair.Share(m.SharePercent)
	for i := range w.response.Results {
		w.response.Results[i].Code = codePending
	}
	return w
}

// codePending marks a result that is not known yet. It is not a Kafka error code.
const codePending event.Code = -2

// onProduce appends the request's batches, or queues the request.
func (s *Shard) onProduce(ev *event.Event, m *event.ShardProduce, out *event.Buf) {
	out.Touch(len(m.Items))
	w := s.newProduce(ev, m)
	s.blocked.submit(s, w, out)
	if w.remaining > 0 {
		w.key = s.produces.Set(w, m.Wait, m.Deadline)
	}
}

// produceItem validates and appends one batch. It returns false if the batch must wait for the store.
func (s *Shard) produceItem(w *pendingProduce, i int, out *event.Buf) bool {
	item := &w.response.Items[i]
	p := s.partitions[item.TP]
	if rejection, rejected := s.checkPartition(p, w, item, out); rejected {
		s.completeProduceItem(w, i, rejection, out)
		return true
	}
	batch := s.acceptBatch(p, w, i, out)
	if batch == nil {
		return true
	}
	if batch.ProducerID() < 0 && !item.Internal && s.willRedirect(p, w.acks) {
		// Without a producer ID, each retry would add a copy. The error waits for the redirect, because that closes the
		// connection, which may carry writes that other partitions are about to acknowledge.
		out.Hit("shard/cut-off-leader-refuses")
		s.queueAck(p, w, i, notLeaderReply(unknownLeader()), p.Log().End(), out)
		return true
	}

	admission := s.reserveSpace(p, w, item, batch, out)
	if admission == store.NoSpace {
		out.Hit("shard/produce-refused-full")
		s.completeProduceItem(w, i, errorReply(event.CodeKafkaStorageError,
			"the file system of the data directory is full; nothing was appended"), out)
		return true
	}
	w.preparing = admission == store.AwaitSegment
	if admission != store.Admitted {
		if mutant.Enabled(mutant.StateBeforeAppend) {
			p.Producers().Apply(batch)
		}
		return false
	}

	result := s.appendBatch(p, w, item, batch, out)
	s.queueAck(p, w, i, result, p.Log().End(), out)
	return true
}

// checkPartition returns the error result and true if p, which may be nil, takes no batch from the sender of item.
func (s *Shard) checkPartition(
	p *partition, w *pendingProduce, item *event.ShardProduceItem, out *event.Buf,
) (r event.ProducePartitionReply, rejected bool) {
	batch := record.Batch(item.Batch)
	if p != nil && p.deleted && (!batch.Control() || item.Mirrored) { // Only open transactions may still end.
		return errorReply(codeNotHosted, ""), true
	}
	if rejection, ok := s.produceRejection(p, w.acks); ok {
		return rejection, true
	}
	if item.Internal && item.LeaderEpoch != p.Replica().Epoch() {
		return notLeaderReply(p.Replica().LeaderHint()), true
	}
	if code, reason := checkMirroring(p, item); code != event.CodeNone {
		return errorReply(code, reason), true
	}
	if batch.ProducerID() >= 0 && p.Stored().Rebuilding() {
		out.Hit("shard/producers-rebuilding") // Waiting would block the shard's other partitions.
		return errorReply(event.CodeNotLeaderOrFollower,
			"the new leader is still restoring its producer state; nothing was appended"), true
	}
	return r, false
}

// acceptBatch applies the rules of the producer, its transaction and the topic to item i of w, and returns the batch to
// append. It returns nil if it has rejected the item, or queued it as a duplicate or for its transaction coordinator.
func (s *Shard) acceptBatch(p *partition, w *pendingProduce, i int, out *event.Buf) record.Batch {
	item := &w.response.Items[i]
	batch := record.Batch(item.Batch)
	v := checkProducer(p, item)
	if batch.Transactional() {
		code, reason := s.admitTransactional(p, queuedBatch{w, i}, v, out)
		if code == codePending {
			return nil
		}
		if code != event.CodeNone {
			s.completeProduceItem(w, i, errorReply(code, reason), out)
			return nil
		}
	}
	if v.Kind == producer.Duplicate {
		out.Hit("shard/duplicate")
		if mutant.Enabled(mutant.DuplicateEarly) {
			s.completeProduceItem(w, i, duplicateReply(p, v), out)
			return nil
		}
		s.queueAck(p, w, i, duplicateReply(p, v), v.End, out)
		return nil
	}

	limits := &p.Replica().Assignment().Limits
	if code, reason := s.checkTopicLimits(limits, item, w.wall); code != event.CodeNone {
		r := invalidBatchReply(p, code, reason)
		r.Rules = recordRules(limits, code, w.wall)
		s.completeProduceItem(w, i, r, out)
		return nil
	}
	if v.Kind == producer.Reject {
		s.completeProduceItem(w, i, invalidBatchReply(p, v.Code, ""), out)
		return nil
	}
	if !item.Internal {
		if reason := s.producerLimits.refusal(p, w, batch.ProducerID()); reason != "" {
			s.count.producers.Rejected++
			s.completeProduceItem(w, i, errorReply(event.CodeThrottlingQuotaExceeded, reason), out)
			return nil
		}
	}
	batch, code, reason := s.converter.convert(w, item, limits, out)
	if code != event.CodeNone {
		s.completeProduceItem(w, i, invalidBatchReply(p, code, reason), out)
		return nil
	}
	return batch
}

// getsAppendTime reports whether the leader replaces the timestamps of item with its own clock. A marker's timestamp
// is already a broker's, and that of a commit must be the same in every partition (TX-10).
func getsAppendTime(p *partition, item *event.ShardProduceItem) bool {
	return p.Replica().Assignment().Limits.LogAppendTime && !item.Mirrored && !record.Batch(item.Batch).Control()
}

// reserveSpace asks the store to admit batch, which is the accepted form of item.
func (s *Shard) reserveSpace(
	p *partition, w *pendingProduce, item *event.ShardProduceItem, batch record.Batch, out *event.Buf,
) store.Admission {
	if !getsAppendTime(p, item) {
		return s.replicas.PrepareAppend(p.Partition, batch, batch.MaxTimestamp(), out)
	}
	// While the batch waits, the clock must not cause a roll that no deadline reports.
	admission := s.replicas.PrepareAppend(p.Partition, batch, w.date, out)
	if admission == store.Admitted && s.date != w.date {
		admission = s.replicas.PrepareAppend(p.Partition, batch, s.date, out)
	}
	return admission
}

// appendBatch appends a batch that the store has admitted, and returns the result for its acknowledgement.
func (s *Shard) appendBatch(
	p *partition, w *pendingProduce, item *event.ShardProduceItem, batch record.Batch, out *event.Buf,
) event.ProducePartitionReply {
	w.converted = nil
	r := successReply(p, p.Log().End())
	if getsAppendTime(p, item) {
		batch.SetLogAppendTime(s.date)
		r.LogAppendTime = s.date
	}
	if !item.Internal && batch.ProducerID() >= 0 {
		p.owners.Claim(batch.ProducerID(), w.principal, &s.producerLimits.owned)
	}
	s.replicas.Append(p.Partition, batch, out)
	if item.Marker != nil {
		s.verifier.onMarker(p.TP(), item.Marker)
	}
	s.count.batches++
	s.count.records += uint64(batch.Count())
	s.count.bytes += uint64(len(batch))
	return r
}

// produceRejection returns the error result and true if p cannot currently accept any batch.
func (s *Shard) produceRejection(p *partition, acks int16) (r event.ProducePartitionReply, ok bool) {
	if p == nil {
		return errorReply(codeNotHosted, ""), true
	}
	switch code, reason := p.Stored().Offline(); {
	case s.readOnly:
		return s.storageErrorReply(), true
	case s.store.State() != store.Ready || p.isSuspended():
		return notLeaderReply(p.Replica().LeaderHint()), true
	case s.cfg.Store.Consolidate:
		// The store is only open to be resharded. It may stay ready for long, and no client can reach the coordinators,
		// so they must not record that sessions or transactions have timed out.
		return notLeaderReply(unknownLeader()), true
	case p.Replica().Role() != replica.Leader:
		r := notLeaderReply(p.Replica().LeaderHint())
		r.Reason = p.Replica().Reason()
		return r, true
	case code != event.CodeNone:
		return errorReply(code, reason), true
	case acks == 1 && s.replacement.cutOff && !p.Replica().EnoughReplicas(): // It would wait for a commit in vain.
		r := notLeaderReply(unknownLeader())
		r.CutOff = true
		return r, true
	case acks == -1 && !p.Replica().EnoughReplicas():
		return errorReply(event.CodeNotEnoughReplicas, fmt.Sprintf("ISR size %d is below min.insync.replicas (%d)",
			len(p.Replica().Assignment().ISR), p.Replica().MinISR())), true
	}
	return r, false
}

// codeNotHosted is the error for a partition that this shard does not hold. Only the router knows whether the
// partition exists, and the request may have raced with a reassignment.
const codeNotHosted = event.CodeNotLeaderOrFollower

// completeProduceItem sets the result of item i, and sends the response once every item has one.
func (s *Shard) completeProduceItem(w *pendingProduce, i int, r event.ProducePartitionReply, out *event.Buf) {
	if r.Code == event.CodeNotEnoughReplicas && s.replicas.IsCutOff() {
		r.CutOff = true // For example, no coordinator can verify the batch.
	}
	if w.closed || w.response.Results[i].Code != codePending {
		return // the client disconnected, or the item timed out
	}
	w.response.Results[i] = r
	w.remaining--
	if w.remaining > 0 {
		return
	}
	s.closeProduce(w)
	out.SendMachine(w.from, w.requestID, &w.response)
}

// closeProduce marks w as done and cancels its timeout.
func (s *Shard) closeProduce(w *pendingProduce) {
	w.closed, w.converted = true, nil
	s.produces.Cancel(w.key)
}

// successReply returns the result for a batch appended at base.
func successReply(p *partition, base int64) event.ProducePartitionReply {
	return event.ProducePartitionReply{
		BaseOffset: base, LogAppendTime: -1, LogStart: p.logStart(), Leader: unknownLeader(),
	}
}

// errorReply returns the result for a batch that was rejected or whose outcome is unknown.
func errorReply(code event.Code, reason string) event.ProducePartitionReply {
	return event.ProducePartitionReply{
		Code: code, Reason: reason, BaseOffset: -1, LogAppendTime: -1, LogStart: -1, Leader: unknownLeader(),
	}
}

// invalidBatchReply returns the result for a batch that the topic's limits or the producer's state reject. As in Kafka,
// all but size errors carry the log start offset, which tells a producer whether its earlier records were deleted.
func invalidBatchReply(p *partition, code event.Code, reason string) event.ProducePartitionReply {
	r := errorReply(code, reason)
	if code != event.CodeMessageTooLarge && code != event.CodeRecordListTooLarge {
		r.LogStart = p.logStart()
	}
	return r
}

// unknownLeader returns the leader hint used when no leader is known.
func unknownLeader() event.Leader { return event.Leader{Node: event.NoNode, Epoch: -1} }

// notLeaderReply returns a NOT_LEADER_OR_FOLLOWER result with a leader hint.
func notLeaderReply(hint event.Leader) event.ProducePartitionReply {
	r := errorReply(event.CodeNotLeaderOrFollower, "")
	r.Leader = hint
	return r
}
