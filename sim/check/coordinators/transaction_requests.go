package coordinators

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// txnStep is what one step did to one transactional ID.
type txnStep struct {
	*checker
	id            string
	image         *metadata.Image
	before, after *txn.View
	tracked       *trackedTxn
}

func (s *txnStep) failf(name property.Name, format string, args ...any) {
	s.checker.failf(name, "transactional ID %q: %s; it was %s with producer %v, and the step changes %s", s.id,
		pretty.Sprintf(format, args...), s.before.State, s.before.Producer, pretty.Diff(*s.before, *s.after))
}

// is reports whether the state after the step is want, apart from the time of its record.
func (s *txnStep) is(want txn.View) bool {
	want.UpdatedAt = s.after.UpdatedAt
	return sameTxn(&want, s.after)
}

// checkRequest checks the effect of a request, and arranges for its response to be checked. A request that must wait
// for markers or for a producer ID is served in a later step, together with others, and is not checked.
func (s *txnStep) checkRequest(ev *event.Event, req event.KeyedRequest) {
	if _, ok := req.(*event.DescribeTransaction); ok {
		s.await(ev, s.checkDescription)
		return
	}
	want, code := *s.before, event.CodeConcurrentTransactions
	if !isPrepared(s.before) {
		want, code = s.apply(req)
	}
	mayWait := !s.before.Exists || s.before.Producer.Epoch >= lastEpoch
	if mayWait && s.is(*s.before) {
		_, isInit := req.(*event.InitProducerID)
		if isInit || code == event.CodeNone || want.State != s.before.State {
			return
		}
	}
	s.cl.Count(property.TransactionFencing)
	if !s.is(want) {
		s.failf(property.TransactionFencing, "%v should give %s and change %s", req, code,
			pretty.Diff(*s.before, want))
	}
	if !s.is(*s.before) && s.after.UpdatedAt != s.date {
		s.failf(property.TransactionLifetime, "it changes at %d, and records another time", s.date)
	}
	if _, isInit := req.(*event.InitProducerID); isPrepared(s.before) || isInit && isPrepared(&want) {
		return
	}

	next := want.Producer
	if want.NextID >= 0 {
		next = event.Producer{ID: want.NextID}
	}
	s.await(ev, func(reply event.Body) {
		got := firstError(reply)
		if !agrees(got, code) {
			s.failf(property.TransactionFencing, "%v got %s, expected %s", req, got, code)
		}
		r, ok := reply.(*event.InitProducerIDReply)
		if ok && got == event.CodeNone && next != (event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}) {
			s.failf(property.TransactionFencing, "%v returns the producer %v, expected %v", req, *r, next)
		}
	})
}

// apply returns the state after req, and its error.
func (s *txnStep) apply(req event.KeyedRequest) (txn.View, event.Code) {
	switch req := req.(type) {
	case *event.InitProducerID:
		return s.initProducer(req)
	case *event.EndTxn:
		return s.endTransaction(req)
	case *event.AddOffsetsToTxn:
		return s.addOffsets(req)
	case *event.VerifyTxn:
		t, p := s.image.Partition(req.TP)
		if p == nil || s.image.IsMirrored(t.Name) {
			return *s.before, cmp.Or(s.checkProducer(req.Producer), event.CodeCoordinatorNotAvailable)
		}
		return s.add(req.Producer, req.Add, event.PartitionNamed{Name: t.Name, Partition: p.Number})
	case *event.AddPartitionsToTxn:
		var partitions []event.PartitionNamed
		for _, requested := range req.Topics {
			for _, number := range requested.Partitions {
				if t := s.image.TopicNamed(requested.Name); t == nil || t.Partition(number) == nil ||
					s.image.IsMirrored(t.Name) {
					return *s.before, event.CodeNone // the partitions have errors of their own
				}
				partitions = append(partitions, event.PartitionNamed{Name: requested.Name, Partition: number})
			}
		}
		return s.add(req.Producer, !req.VerifyOnly, partitions...)
	}
	return *s.before, event.CodeNone
}

// checkProducer returns an error unless p is the current producer.
func (s *txnStep) checkProducer(p event.Producer) event.Code {
	switch v := s.before; {
	case !v.Exists:
		return event.CodeInvalidProducerIDMapping
	case p == v.Producer && p.Epoch <= lastEpoch:
		return event.CodeNone
	case p.ID == v.Producer.ID && p.Epoch > v.Producer.Epoch:
		s.cl.Hit("fencing/producer-epoch-newer")
	case p.ID == v.Producer.ID, s.isPrevious(p):
		s.cl.Hit("fencing/producer-epoch-older")
	default:
		s.cl.Hit("fencing/producer-id")
		return event.CodeInvalidProducerIDMapping
	}
	return event.CodeProducerFenced
}

// isPrevious reports whether p is the current client, which has not learned of its last epoch bump (KIP-360).
func (s *txnStep) isPrevious(p event.Producer) bool { return p == s.before.Previous && p != noProducer }

func (s *txnStep) initProducer(req *event.InitProducerID) (txn.View, event.Code) {
	caller, v := event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, *s.before
	switch {
	case req.TimeoutMs <= 0 || req.TimeoutMs > maxTxnTimeoutMs:
		return v, event.CodeInvalidTransactionTimeout
	case !v.Exists:
		v = txn.View{Exists: true, Producer: s.after.Producer, NextID: -1}
	case s.isPrevious(caller) && v.State != event.TxnOngoing:
	case caller != noProducer && caller != v.Producer:
		if s.isPrevious(caller) {
			s.cl.Hit("fencing/init-previous-epoch-in-use")
		} else {
			s.cl.Hit("fencing/init-producer")
		}
		return v, event.CodeProducerFenced
	case v.State == event.TxnOngoing:
		return s.prepared(event.TxnPrepareAbort, true, caller), event.CodeNone
	case v.Producer.Epoch >= lastEpoch && s.after.Producer.ID != v.Producer.ID:
		v.Producer = event.Producer{ID: s.after.Producer.ID}
	default:
		v.Producer.Epoch++
	}
	v.State, v.Previous, v.TimeoutMs, v.StartedAt = event.TxnEmpty, caller, req.TimeoutMs, -1
	return v, event.CodeNone
}

// prepared returns the state once the outcome is decided. previous is the producer that may repeat its request.
func (s *txnStep) prepared(outcome event.TxnState, bump bool, previous event.Producer) txn.View {
	v := *s.before
	if v.State != event.TxnOngoing {
		v.StartedAt = s.date
	}
	if bump && v.Producer.Epoch >= lastEpoch {
		v.NextID = max(s.after.NextID, 0)
	}
	if bump {
		v.Producer.Epoch++
		v.Bumped = true
	}
	v.State, v.Previous = outcome, previous
	return v
}

func (s *txnStep) endTransaction(req *event.EndTxn) (txn.View, event.Code) {
	v := *s.before
	outcome, completed := event.TxnPrepareAbort, event.TxnCompleteAbort
	if req.Commit {
		outcome, completed = event.TxnPrepareCommit, event.TxnCompleteCommit
	}
	// A client repeats its request with the epoch that it had then. In version 1 the epoch does not change (KIP-890).
	repeated := (v.State == event.TxnCompleteCommit || v.State == event.TxnCompleteAbort) &&
		(req.Bump && s.isPrevious(req.Producer) || !req.Bump && req.Producer == v.Producer)
	if repeated && v.State == completed {
		return v, event.CodeNone
	}
	if repeated {
		s.cl.Hit("fencing/end-other-outcome")
		return v, event.CodeInvalidTxnState
	}
	switch code := s.checkProducer(req.Producer); {
	case code != event.CodeNone:
		if v.State == event.TxnOngoing && s.isPrevious(req.Producer) {
			s.cl.Hit("fencing/end-earlier-transaction")
		}
		return v, code
	case v.State != event.TxnOngoing && (!req.Bump || req.Commit):
		s.cl.Hit("fencing/end-without-transaction")
		return v, event.CodeInvalidTxnState
	case req.Commit && s.refusesCommit():
		return s.prepared(event.TxnPrepareAbort, true, v.Producer), event.CodeProducerFenced
	case req.Bump:
		return s.prepared(outcome, true, v.Producer), event.CodeNone
	}
	return s.prepared(outcome, false, noProducer), event.CodeNone
}

func (s *txnStep) addOffsets(req *event.AddOffsetsToTxn) (txn.View, event.Code) {
	t := s.image.TopicNamed(metadata.OffsetsTopic)
	if t != nil {
		p := event.PartitionNamed{Name: t.Name, Partition: t.PartitionFor(req.Group).Number}
		return s.add(req.Producer, true, p)
	}
	return s.add(req.Producer, true, s.after.Partitions...) // the configured count decides the partition
}

// add returns the state with the partitions added. Unless mayAdd is set, they must be in the transaction already.
func (s *txnStep) add(p event.Producer, mayAdd bool, partitions ...event.PartitionNamed) (txn.View, event.Code) {
	v := *s.before
	if code := s.checkProducer(p); code != event.CodeNone {
		return v, code
	}
	all := slices.Concat(v.Partitions, partitions)
	slices.SortFunc(all, func(a, b event.PartitionNamed) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Partition, b.Partition))
	})
	all = slices.Compact(all)
	switch {
	case len(all) == len(v.Partitions):
		return v, event.CodeNone
	case !mayAdd:
		s.cl.Hit("fencing/partition-not-added")
		return v, event.CodeTransactionAbortable
	case v.State != event.TxnOngoing:
		v.State, v.StartedAt, v.Bumped = event.TxnOngoing, s.date, false
	}
	v.Partitions = all
	return v, event.CodeNone
}

func (s *txnStep) checkDescription(reply event.Body) {
	r, v := reply.(*event.DescribeTransactionReply), s.before
	s.cl.Count(property.TransactionDescription)
	var partitions []event.PartitionNamed
	for _, t := range r.Topics {
		for _, number := range t.Partitions {
			partitions = append(partitions, event.PartitionNamed{Name: t.Name, Partition: number})
		}
	}
	switch {
	case undecided(r.Code), !v.Exists && r.Code == event.CodeTransactionalIDNotFound:
	case !v.Exists || r.Code != event.CodeNone || r.State != v.State.String() || r.Producer != v.Producer ||
		r.TimeoutMs != v.TimeoutMs || r.StartedAt != v.StartedAt || !slices.Equal(partitions, v.Partitions):
		s.failf(property.TransactionDescription, "DescribeTransactions returns %v", *r)
	}
}
