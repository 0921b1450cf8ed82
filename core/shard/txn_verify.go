package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// verifier holds the first batch of a transaction in a partition until the coordinator confirms that the partition is
// in that transaction (KIP-890). Otherwise a late batch would open a transaction that no marker ends. Only the same
// producer's batches for the partition wait behind it.
type verifier struct {
	relay      event.Machine
	byProducer map[producerKey]*verification // lookups only
	inFlight   map[uint64]*verification      // by request sequence; lookups only
	ready      []*verification               // those with a result, oldest first
	seq        uint64
	waiting    int // batches in all queues
	// retrying holds the first batch of producers without sequence state whose verification failed retriably. A later
	// batch must not overtake its retry (KAFKA-14920). It is for lookups only.
	retrying map[producerKey]batchID
	// awaitsFollower is set while a verified batch waits for followers. It has had its turn in the produce queue, so
	// any batch that is appended meanwhile overtakes it.
	awaitsFollower bool
}

type batchID struct {
	epoch       int16
	sequence    int32
	leaderEpoch int32 // in which it arrived; another leader may have appended it since
}

// maxUnverified bounds verifier.waiting and verifier.retrying.
const maxUnverified = 1 << 16

type producerKey struct {
	tp event.TP
	id int64
}

// verification is the queue of one producer and partition.
type verification struct {
	key         producerKey
	queue       []queuedBatch
	scope       verifyScope // what the last request asked about; zero once its result is void
	code        event.Code  // its result, or codePending
	coordinator int32       // epoch of the coordinator that gave the result
}

// verifyScope is what a result is valid for. A marker that another leader appends would go unnoticed.
type verifyScope struct {
	txn         event.ProduceTxn
	epoch       int16
	leaderEpoch int32
}

// queuedBatch is item i of w.
type queuedBatch struct {
	w *pendingProduce
	i int
}

func newVerifier(shard event.Machine) verifier {
	return verifier{
		relay:      event.Machine{Role: event.RoleRelay, Index: shard.Index},
		byProducer: map[producerKey]*verification{}, inFlight: map[uint64]*verification{},
		retrying: map[producerKey]batchID{},
	}
}

// admitTransactional is verifier.admit for any transactional batch or marker, on which the producer state has given the
// verdict v.
func (s *Shard) admitTransactional(
	p *partition, queued queuedBatch, v producer.Verdict, out *event.Buf,
) (event.Code, string) {
	item := &queued.w.response.Items[queued.i]
	obsolete := v.Kind == producer.Duplicate || v.Code == event.CodeInvalidProducerEpoch
	switch {
	case !obsolete && p.awaitsResolver(item):
		out.Hit("shard/txn-in-doubt")
		return event.CodeNotEnoughReplicas, "the producer's open transaction may have lost records, and is being ended"
	case item.Internal:
		return event.CodeNone, ""
	}
	return s.verifier.admit(p, queued, obsolete, out)
}

// admit decides on a client's transactional batch for leader p. It returns CodeNone if the batch may proceed,
// codePending if resume will retry it, and otherwise the error for the client. obsolete is set if the batch will not
// be appended in any case.
func (vr *verifier) admit(p *partition, item queuedBatch, obsolete bool, out *event.Buf) (event.Code, string) {
	batch := record.Batch(item.w.response.Items[item.i].Batch)
	key := producerKey{p.TP(), batch.ProducerID()}
	scope := verifyScope{*item.w.txn, batch.ProducerEpoch(), p.Replica().Epoch()}
	if mutant.Enabled(mutant.TxnUnverified) {
		obsolete = obsolete || !scope.txn.Add
	}

	v := vr.byProducer[key]
	first := v != nil && v.queue[0] == item
	behindOthers := v != nil && !first
	openEpoch, open := p.Producers().OpenEpoch(key.id)
	continuesTransaction := open && openEpoch == scope.epoch

	switch {
	case obsolete, continuesTransaction && !behindOthers:
		return event.CodeNone, ""
	case !first && vr.waiting >= maxUnverified:
		return event.CodeNotEnoughReplicas, "too many batches are waiting for transaction coordinators"
	case !first:
		if v == nil {
			v = &verification{key: key}
			vr.byProducer[key] = v
			vr.send(v, scope, out)
		}
		v.queue = append(v.queue, item)
		vr.waiting++
		return codePending, ""
	case v.scope != scope:
		out.Hit("shard/txn-verified-again")
		vr.send(v, scope, out)
		return codePending, ""
	}
	return vr.applyResult(v, p.Producers(), batchID{scope.epoch, batch.BaseSequence(), scope.leaderEpoch})
}

// applyResult decides on the first batch of v, whose result is valid for it.
func (vr *verifier) applyResult(v *verification, producers *producer.Table, batch batchID) (event.Code, string) {
	result := v.code
	if result == event.CodeNone && v.coordinator < producers.CoordinatorEpoch(v.key.id) {
		result = event.CodeCoordinatorNotAvailable // the coordinator's successor may have ended the transaction
	}
	isNew := !producers.HasSequence(v.key.id)
	retried, hasRetry := vr.retrying[v.key]
	overtakes := hasRetry && retried.precedes(batch)

	if result != event.CodeNone {
		code, reason := produceError(result, v.scope.txn)
		retriable := code == event.CodeNotEnoughReplicas
		if retriable && isNew && !overtakes {
			if len(vr.retrying) >= maxUnverified {
				clear(vr.retrying)
			}
			vr.retrying[v.key] = batch
		}
		return code, reason
	}

	// Consumers tell transactions apart only by their markers, so the batch cannot follow an open one.
	if _, open := producers.OpenEpoch(v.key.id); open {
		return event.CodeInvalidTxnState, "a transaction of an earlier producer epoch is still open; abort to end it"
	}
	// A version 2 producer has a new epoch for each transaction, so its first batch has sequence 0.
	skipsFirst := v.scope.txn.Add && batch.sequence != 0
	if isNew && (overtakes || skipsFirst) {
		return event.CodeOutOfOrderSequence, "the producer's first batch has not been appended"
	}
	delete(vr.retrying, v.key)
	return event.CodeNone, ""
}

// precedes reports whether b must be appended before other.
func (b batchID) precedes(other batchID) bool {
	return b.leaderEpoch == other.leaderEpoch && b.epoch == other.epoch && b.sequence < other.sequence
}

// produceError converts a failed verification to an error that the client's version of Produce can handle.
func produceError(code event.Code, txn event.ProduceTxn) (event.Code, string) {
	switch code {
	case event.CodeProducerFenced:
		return event.CodeInvalidProducerEpoch, "the transaction coordinator has another epoch for this producer"
	case event.CodeInvalidProducerIDMapping:
		return code, "the producer ID does not belong to the transactional ID"
	case event.CodeTransactionAbortable, event.CodeInvalidTxnState:
		if !txn.Abortable {
			code = event.CodeInvalidTxnState
		}
		return code, "the partition is not part of an ongoing transaction"
	case event.CodeConcurrentTransactions:
		if txn.Add {
			return code, "the previous transaction is still ending"
		}
	}
	return event.CodeNotEnoughReplicas, "the transaction coordinator could not verify the batch; nothing was appended"
}

// send asks the transaction coordinator about the first batch of v.
func (vr *verifier) send(v *verification, scope verifyScope, out *event.Buf) {
	vr.seq++
	v.scope = scope
	v.code = codePending
	vr.inFlight[vr.seq] = v
	out.SendMachine(vr.relay, event.RequestID{Seq: vr.seq}, &event.VerifyTxn{
		TransactionalID: scope.txn.ID, Producer: event.Producer{ID: v.key.id, Epoch: scope.epoch}, TP: v.key.tp,
		Add: scope.txn.Add,
	})
}

// onResult records the coordinator's response, for resume to act on.
func (vr *verifier) onResult(id event.RequestID, result *event.TxnResult) {
	v := vr.inFlight[id.Seq]
	if v == nil {
		return
	}
	delete(vr.inFlight, id.Seq)
	v.code = result.Code
	v.coordinator = result.CoordinatorEpoch
	vr.ready = append(vr.ready, v)
}

// onMarker voids the verification of a transaction that the appended marker m may have ended.
func (vr *verifier) onMarker(tp event.TP, m *event.Marker) {
	if mutant.Enabled(mutant.TxnVerifiedOnce) {
		return
	}
	v := vr.byProducer[producerKey{tp, m.Producer.ID}]
	if v == nil {
		return
	}
	// A marker that bumped the epoch ends a transaction of the epoch before its own.
	mayHaveEnded := m.Producer.Epoch > v.scope.epoch || m.Producer.Epoch == v.scope.epoch && !m.Bumped
	if mayHaveEnded {
		v.scope = verifyScope{}
	}
}

// resume retries the queues that have a result, until the journal is full. It reports whether any batch left its queue.
func (vr *verifier) resume(s *Shard, out *event.Buf) bool {
	before := vr.waiting
	awaited := vr.awaitsFollower
	vr.awaitsFollower = false
	outcome := flow.Done
	vr.ready = slices.DeleteFunc(vr.ready, func(v *verification) bool {
		if outcome != flow.Blocked {
			outcome = vr.drain(s, v, out)
		}
		return outcome == flow.Done
	})
	if awaited && !vr.awaitsFollower {
		s.blocked.stale = true
	}
	return vr.waiting < before
}

// drain retries the batches of v in order. They are Skipped if they wait for followers, and Blocked if for the store.
func (vr *verifier) drain(s *Shard, v *verification, out *event.Buf) flow.Outcome {
	for len(v.queue) > 0 {
		item := v.queue[0]
		if !item.w.closed && item.w.response.Results[item.i].Code == codePending {
			if awaitsFollowers(s, item.w, item.i, vr.awaitsFollower) {
				vr.awaitsFollower = true
				return flow.Skipped
			}
			hadSpace := s.produceItem(item.w, item.i, out)
			if !hadSpace {
				return flow.Blocked
			}
		}
		if v.code == codePending {
			return flow.Done // the batch is being verified again
		}
		v.queue[0] = queuedBatch{}
		v.queue = v.queue[1:]
		vr.waiting--
	}
	delete(vr.byProducer, v.key)
	return flow.Done
}
