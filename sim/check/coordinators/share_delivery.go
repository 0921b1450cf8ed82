package coordinators

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/workload"
)

// This file has the rules for which records a share group acquires, and for what its responses and dead letters say.

// groupConfig returns the value that is set for a config of a group, or "".
func (s *shareStep) groupConfig(id, key string) string {
	return s.manager.backoffs.image.Override(event.ResourceGroup, id, key)
}

// spanAt returns the status of an offset.
func spanAt(v *share.View, offset int64) share.SpanView {
	if offset < v.Start {
		return share.SpanView{End: v.Start, State: share.Finished}
	}
	return v.Spans[slices.IndexFunc(v.Spans, func(s share.SpanView) bool { return s.End > offset })]
}

// checkRead checks that the available offsets of g are acquired if the read has records to deliver at them, and
// finished only if it shows that there are none.
func (s *shareStep) checkRead(v *share.View, g *segment, data *event.FetchPartitionReply) {
	known := data.LogStart // the read shows what the offsets below it have
	aborted, open := slices.Clone(data.Aborted), map[int64]bool{}
	for b := range record.Batches(data.Records) {
		known = b.NextOffset()
		aborted = slices.DeleteFunc(aborted, func(x event.AbortedTxn) bool {
			open[x.ProducerID] = open[x.ProducerID] || x.First < known
			return x.First < known
		})
		if b.Control() {
			delete(open, b.ProducerID())
		}
		first := max(g.first, b.BaseOffset())
		if first >= min(g.end, known) {
			continue
		}
		deliverable := !b.Control() && b.Count() > 0 && (!b.Transactional() || !open[b.ProducerID()])
		if deliverable != (g.after.State == share.Acquired) {
			s.failAt(property.ShareOutcome, v, g, first, "but its batch has records to deliver: "+
				strconv.FormatBool(deliverable))
		}
		limited := s.header.Share != nil && s.backoff(v, 1) == 0 && g.after.Deliveries == 1
		if limited && first-v.Start >= int64(s.header.Share.Locks) {
			s.failAt(property.ShareLock, v, g, first, "beyond the limit of locks")
		}
	}
	if g.end > known {
		s.failAt(property.ShareOutcome, v, g, g.end-1, "but the read ends before it")
	}
}

// awaitDelivery checks the response to the step's request. The member may receive the partitions in allowed.
func (s *shareStep) awaitDelivery(allowed []event.TP) {
	req, check := s.request, s.process.awaited[s.call()]
	saves := map[event.TP]save{} // the last before the request
	for i := range s.manager.views {
		if v := &s.manager.views[i]; v.Group == req.Group {
			saved := s.manager.saved[loadKey{v.Group, v.TP, v.Token}]
			saves[v.TP] = save{saved, saved.sent}
		}
	}
	s.await(s.ev, func(reply event.Body) {
		check(reply)
		r := reply.(*event.ShareFetchReply)
		for i := range r.Partitions {
			p := &r.Partitions[i]
			promises := len(p.Acquired) > 0 || s.acknowledged[p.TP] != nil && p.Ack.Code == event.CodeNone
			if last, ok := saves[p.TP]; ok && promises && last.committed <= last.version {
				s.failf(property.ShareSaving, "member %s of share group %q receives records of %s or a confirmation, "+
					"but no snapshot since its request is committed", req.Member, req.Group, p.TP)
			}
			if len(p.Acquired) > 0 && !slices.Contains(allowed, p.TP) {
				s.failf(property.ShareResponse, "member %s of share group %q receives records of %s, which is not in "+
					"its session", req.Member, req.Group, p.TP)
			}
		}
		s.checkDelivered(req, r)
	})
}

// call identifies the request of the step.
func (s *shareStep) call() callKey {
	return callKey{s.ev.To, s.ev.RequestID, s.ev.Body.(*event.CoordinatorCall).Index}
}

// checkDelivered checks that a response lists the locks that the member has got, and respects the limits.
func (s *shareStep) checkDelivered(req *event.ShareFetch, r *event.ShareFetchReply) {
	limit := s.header.ShareDeliveries()
	total, largest, lastChance := 0, 0, false
	for i := range r.Partitions {
		p := &r.Partitions[i]
		v, listed, sent := findView(s.manager.views, req.Group, p.TP), int64(0), int64(0)
		for _, a := range p.Acquired {
			listed += a.Last - a.First + 1
			lastChance = lastChance || int(a.Deliveries) >= max(limit, 3)
			for offset := a.First; offset <= a.Last && v != nil; offset++ {
				if span := spanAt(v, offset); span.Holder != req.Member || span.Deliveries != int(a.Deliveries) {
					s.failf(property.ShareResponse, "member %s of share group %q receives %v of %s, but offset %d is "+
						"%v", req.Member, req.Group, a, p.TP, offset, span)
				}
			}
		}
		for b := range record.Batches(p.Records) {
			inBatch := int64(0)
			for _, a := range p.Acquired {
				inBatch += max(min(a.Last+1, b.NextOffset())-max(a.First, b.BaseOffset()), 0)
			}
			sent += inBatch
			largest = max(largest, int(inBatch))
		}
		if sent != listed {
			s.failf(property.ShareResponse, "member %s of share group %q acquires %v of %s, but its batches have %d "+
				"of them", req.Member, req.Group, p.Acquired, p.TP, sent)
		}
		total += int(listed)
	}
	if req.Strict {
		largest = 1
	}
	if total > 0 && total-largest >= int(req.MaxRecords) || lastChance && total > 1 {
		s.failf(property.ShareResponse, "member %s of share group %q receives %d records for a limit of %d (strict: "+
			"%t), and one of them for the last time: %t", req.Member, req.Group, total, req.MaxRecords, req.Strict,
			lastChance)
	}
}

// checkIsolation checks that a group that consumes the partition of a read has its isolation level.
func (s *shareStep) checkIsolation(read *event.ShardFetchItem, views []share.View) {
	if !slices.ContainsFunc(views, func(v share.View) bool {
		return v.TP == read.TP &&
			read.ReadCommitted == (s.groupConfig(v.Group, metadata.ShareIsolation) == "read_committed")
	}) {
		s.failf(property.ShareResponse, "the read %v does not have the isolation level of its share group", *read)
	}
}

// checkReset checks the timestamp by which a group looks up its start offset.
func (s *shareStep) checkReset(id string, timestamp int64) {
	reset := cmp.Or(s.groupConfig(id, metadata.ShareOffsetReset), "latest")
	if want, _ := metadata.ResetTimestamp(reset, s.lower); timestamp != want {
		s.failf(property.ShareOutcome, "share group %q looks up timestamp %d for %s=%s", id, timestamp,
			metadata.ShareOffsetReset, reset)
	}
}

// checkStart checks the start offset of a partition for which the group has stored none.
func (s *shareStep) checkStart(v *share.View, found *event.ShardListedOffsets) {
	want := &found.Results[0]
	if want.Code == event.CodeNone && want.Offset < 0 && want.Batch == nil { // No record is recent enough.
		want = &found.Results[1]
	}
	if want.Code != event.CodeNone || want.Batch == nil && want.Offset != v.Start {
		s.failf(property.ShareOutcome, "share group %q starts %s at offset %d, but %s gives offset %d (%s)", v.Group,
			v.TP, v.Start, metadata.ShareOffsetReset, want.Offset, want.Code)
	}
}

// checkLetters checks that the dead letters in a batch describe their offsets, and go to a topic that accepts them.
func (s *shareStep) checkLetters(id event.RequestID, op *event.ShareOp, views []share.View) {
	if t := s.manager.backoffs.image.Topic(op.TP.Topic); t != nil && t.Name != workload.DeadLetterTopic {
		s.failf(property.DeadLetter, "share group %q writes dead letters to %s, which does not accept them", op.GroupID,
			t.Name)
	}
	b := record.Batch(op.Batch)
	err := b.WalkStored(b.Records(), func(letter *record.Record) error {
		h := map[string]string{}
		for key, value := range letter.Headers() {
			h[string(key)] = string(value)
		}
		offset, err := strconv.ParseInt(h[event.DeadLetterOffset], 10, 64)
		s.manager.letters[id] = append(s.manager.letters[id], offset)
		for i := range views {
			v := &views[i]
			t := s.manager.backoffs.image.Topic(v.TP.Topic)
			if v.Group != h[event.DeadLetterGroup] || t.Name != h[event.DeadLetterTopic] ||
				strconv.Itoa(int(v.TP.Partition)) != h[event.DeadLetterPartition] {
				continue
			}
			// A truncation of the log may have reset the offset.
			if span := spanAt(v, offset); span.State == share.Rejected || span.State == share.Exhausted {
				rejected := h[event.DeadLetterMessage] == "Offset rejected by client."
				if rejected != (span.State == share.Rejected) ||
					h[event.DeadLetterDeliveries] != strconv.Itoa(span.Deliveries) {
					s.failf(property.DeadLetter, "offset %d of %s is %v, but has the dead letter %v", offset, v.TP,
						span, h)
				}
			}
		}
		return err
	})
	if err != nil {
		s.failf(property.DeadLetter, "share group %q writes a malformed dead letter: %s", op.GroupID, err.Error())
	}
}

// hasDeadLetters reports whether the step may finish the failed offsets of g: it learns that their dead letters are
// committed, or the group has no dead-letter topic.
func (s *shareStep) hasDeadLetters(v *share.View, g *segment) bool {
	if s.groupConfig(v.Group, metadata.DeadLetterTopicName) == "" {
		return true
	}
	result, ok := s.ev.Body.(*event.ShareResult)
	for offset := g.first; ok && offset < g.end; offset++ {
		ok = slices.Contains(s.manager.letters[s.ev.RequestID], offset)
	}
	return ok && result.Code == event.CodeNone
}
