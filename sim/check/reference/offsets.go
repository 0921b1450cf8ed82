package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// epochEnd returns the leader's largest epoch that is at most epoch, and its end offset (KIP-279). It uses the epoch
// cache, which checkDerived compares with the batches, because epochs without records count too.
func (s *state) epochEnd(epoch int32) (found int32, end int64) {
	switch {
	case epoch < 0 || epoch > s.Epoch:
		return -1, -1
	case epoch == s.Epoch:
		return epoch, s.End
	}
	end = s.End
	for _, e := range slices.Backward(s.epochs) {
		if e.Epoch <= epoch {
			return e.Epoch, end
		}
		end = e.Start
	}
	for _, b := range slices.Backward(s.Path.Below(s.Start).From(s.Visible)) { // remote records
		if b.Epoch <= epoch {
			return b.Epoch, b.Next
		}
	}
	return epoch, s.Visible
}

func (m *Model) checkEpochEnds(q *request, req *event.OffsetForLeaderEpoch, reply *event.OffsetForLeaderEpochReply) {
	for i, p := range req.Partitions {
		got := reply.Partitions[i]
		at := target{name: p.Name, partition: p.Partition}
		if states, ok := m.explain(property.OffsetResponse, q, at, got.Code, func(_ *replicaModel, w window) bool {
			reelected := w.any(func(s *state) bool { return s.Epoch != w.first().Epoch })
			return reelected && got.Code == event.CodeNotLeaderOrFollower || w.any(func(s *state) bool {
				want := event.EpochEnd{Code: s.leaderCode(p.CurrentEpoch), Epoch: -1, End: -1}
				if want.Code == event.CodeNone {
					want.Epoch, want.End = s.epochEnd(p.Epoch)
				}
				if want.Code == event.CodeNone && want.End < 0 && got.Code == event.CodeNotLeaderOrFollower &&
					m.mayBeReplaced(q) {
					return true // A leader that may have been replaced cannot know that the epoch does not exist.
				}
				return got == want ||
					want.Code == event.CodeNone && got.Code == event.CodeOffsetNotAvailable && s.needsManifest(p.Epoch)
			})
		}); !ok {
			m.failf(property.OffsetResponse, "OffsetForLeaderEpoch of %+v got %+v, but %s", p, got, states)
		}
	}
}

// listed is the result of a ListOffsets lookup.
type listed struct {
	offset, timestamp int64
	epoch             int32
}

var notFound = listed{-1, -1, -1}

// search finds the first record from offset start with at least the given timestamp, or with the largest.
func search(p path, start, timestamp int64) listed {
	best := notFound
	for _, b := range p {
		for i, t := range b.Timestamps {
			if offset := b.Base + int64(i); offset >= start && t > best.timestamp && t >= timestamp {
				best = (listed{offset, t, b.Epoch})
				if timestamp != event.TimestampMax {
					return best
				}
			}
		}
	}
	return best
}

// resolve finishes a lookup for which the core returned batches, as the protocol layer does.
func (m *Model) resolve(got *event.ListOffsetsPartitionReply, timestamp int64) listed {
	if got.Batch == nil {
		return listed{got.Offset, got.Timestamp, got.Epoch}
	}
	b := record.Batch(got.Batch)
	found := path{{Base: b.BaseOffset(), Epoch: got.Epoch, Timestamps: ledger.Timestamps(m.codec, b)}}
	b = got.Next
	if b != nil {
		found = append(found, &batch{
			Base: b.BaseOffset(), Epoch: b.LeaderEpoch(), Timestamps: ledger.Timestamps(m.codec, b),
		})
	}
	return search(found, got.Offset, timestamp)
}

func (m *Model) checkListOffsets(q *request, req *event.ListOffsets, reply *event.ListOffsetsReply) {
	for i, p := range req.Partitions {
		code, got := reply.Partitions[i].Code, m.resolve(&reply.Partitions[i], p.Timestamp)
		at := target{name: p.Name, id: p.ID, partition: p.Partition, anyReplica: req.DebugReplica}
		if states, ok := m.explain(property.OffsetResponse, q, at, code, func(_ *replicaModel, w window) bool {
			mayRefuse := w.interrupted() || m.now >= q.arrived+event.MaxConfirmationTime
			return code == event.CodeNotLeaderOrFollower && mayRefuse || w.any(func(s *state) bool {
				if req.DebugReplica && s.Log != nil {
					return s.explainsReplicaLookup(p.Timestamp, code, got)
				}
				if want := s.leaderCode(p.CurrentEpoch); want != event.CodeNone {
					return code == want
				}
				return s.explainsLookup(w, p.Timestamp, code, got)
			})
		}); !ok {
			m.failf(property.OffsetResponse, "ListOffsets of %+v got error %s and %+v, but %s", p, code, got, states)
		}
	}
}

// explainsReplicaLookup reports whether the state s of any replica yields the result of a ListOffsets request for that
// replica. The state does not show why a replica rejects writes, apart from its ISR.
func (s *state) explainsReplicaLookup(timestamp int64, code event.Code, got listed) bool {
	switch timestamp {
	case event.TimestampLatest:
		return code == event.CodeNone && got.offset == s.End
	case event.TimestampEarliest:
		return code == event.CodeNone && got.offset == s.Start
	case event.TimestampWritable:
		enough := len(s.isr) >= s.minISR
		return got == notFound && (code != event.CodeNone || s.Role == replica.Leader && enough) &&
			(code != event.CodeNotEnoughReplicas || !enough)
	case event.TimestampTierStatus:
		return got == notFound && (code == s.leaderCode(-1) || code == event.CodeNone && s.Role == replica.Leader)
	case event.TimestampDivergence:
		return code == event.CodeNone && (got.offset < 0 || s.Role != replica.Leader && got.offset <= s.End)
	}
	return false
}

// explainsLookup reports whether the leader's state s yields a ListOffsets result.
func (s *state) explainsLookup(w window, timestamp int64, code event.Code, got listed) bool {
	settled := func(s *state) bool { return s.HW >= s.epochStart } // KIP-207
	switch timestamp {
	case event.TimestampEarliest:
		return code == event.CodeNone && s.isListed(s.Visible, got)
	case event.TimestampEarliestLocal:
		return code == event.CodeNone && s.isListed(s.Start, got)
	case event.TimestampLatestTiered:
		if s.Tier.Start == s.Tier.End || s.Visible >= s.Tier.End {
			return code == event.CodeNone && got == notFound
		}
		return code == event.CodeNone && s.isListed(s.Tier.End-1, got)
	case event.TimestampPendingUpload:
		if !s.Limits.Tier.Enabled {
			return code == event.CodeNone && got == notFound
		}
		return code == event.CodeNone && s.isListed(max(s.Tier.End, s.Visible), got)
	case event.TimestampLatest:
		if !settled(s) {
			return code == event.CodeOffsetNotAvailable
		}
		return code == event.CodeNone && got == listed{s.HW, -1, s.Epoch}
	}
	if code != event.CodeNone {
		return code == event.CodeOffsetNotAvailable && !settled(s)
	}
	// The log start offset may advance during the search.
	return (got != notFound || settled(s)) &&
		w.any(func(o *state) bool { return mayFind(s.Path.Below(s.HW), o, timestamp, got) })
}

// isListed reports whether got is offset with its leader epoch, which may be unknown for a remote record.
func (s *state) isListed(offset int64, got listed) bool {
	rest := s.Path.From(offset)
	return got.offset == offset && got.timestamp == -1 && (len(rest) == 0 && got.epoch <= s.Epoch ||
		len(rest) > 0 && got.epoch == rest[0].Epoch || s.isRemote(offset) && got.epoch == -1)
}

// mayFind reports whether a search in a log with the start offset and compacted range of s can give got. Any compacted
// record may be missing, so got must be real and no worse than the best record that is certainly present.
func mayFind(p path, s *state, timestamp int64, got listed) bool {
	certain := search(p, max(s.Visible, s.Rewritten), timestamp)
	if got.offset < s.Visible || got.offset >= s.Rewritten {
		return got == certain
	}
	if timestamp == event.TimestampMax {
		timestamp = certain.timestamp
	}
	return got.timestamp >= timestamp && got == search(p, got.offset, got.timestamp)
}

// noteDeletions records the offsets that leaders may now delete up to.
func (m *Model) noteDeletions(req *event.DeleteRecords) {
	for _, p := range req.Partitions {
		if r, _ := m.route(m.routerImage(), target{name: p.Name, partition: p.Partition}); r != nil {
			r.deletions = append(r.deletions, p.Offset)
		}
	}
}

func (m *Model) checkDeleteRecords(q *request, req *event.DeleteRecords, reply *event.DeleteRecordsReply) {
	for i, p := range req.Partitions {
		got := reply.Partitions[i]
		at := target{name: p.Name, partition: p.Partition}
		if m.checkProtection(q, p.Name, got.Code) {
			continue
		}
		var lost []waiver.Scope // the followers that have not deleted the records
		if states, ok := m.explain(property.OffsetResponse, q, at, got.Code, func(r *replicaModel, w window) bool {
			return w.any(func(s *state) bool {
				want, end := p.Offset, min(s.HW, s.Flushed)
				if want == event.HighWatermark {
					want = end
				}
				switch got.Code {
				case event.CodeNotLeaderOrFollower:
					return s.Role != replica.Leader || s.Comparing || s.Stopping || s.Epoch != w.first().Epoch
				case event.CodeRequestTimedOut:
					return m.timedOut(q, req.TimeoutMs)
				case event.CodePolicyViolation:
					return s.Log != nil && !s.Limits.Deleted
				case event.CodeOffsetOutOfRange:
					return s.Role == replica.Leader && (want < 0 || want > end)
				}
				return got.Code == event.CodeNone && s.Role == replica.Leader && want >= 0 && want <= end &&
					got.LowWatermark >= want && w.any(func(o *state) bool {
					if o.Visible < got.LowWatermark {
						return false
					}
					behind := m.keeping(r.partition, o, got.LowWatermark)
					for _, id := range behind {
						lost = append(lost, r.CopyLoss(id).Since(q.event))
					}
					return len(behind) == 0
				})
			})
		}); !ok {
			m.unless(lost...).failf(property.OffsetResponse, "DeleteRecords of %+v got %+v, but %s", p, got, states)
		}
	}
}

// keeping returns the replicas in the ISR and ELR of leader that have not deleted the records below offset. A deposed
// leader cannot know that a replica has begun another log, after a move to another shard or an unclean election. Such a
// replica must have deleted the records from its earlier log.
func (m *Model) keeping(p *partition, leader *state, offset int64) (behind []event.NodeID) {
	_, latest := m.latestImage().StoredPartition(p.TP)
	forked := slices.ContainsFunc(m.images, func(im *metadata.Image) bool {
		_, then := im.StoredPartition(p.TP)
		return then != nil && then.Recovering && then.LeaderEpoch > leader.Epoch
	})
	electable := leader.isr
	if latest != nil && latest.PartitionEpoch == leader.PartitionEpoch {
		electable = slices.Concat(leader.isr, latest.ELR)
	}
	for _, id := range electable {
		r := p.on(id)
		if r.last == nil {
			continue
		}
		start := r.last.Start
		if forked || r.removed && latest != nil && !isElectable(latest, id) {
			start = max(start, r.logStartIn(leader.Epoch))
		}
		if start < offset {
			behind = append(behind, id)
		}
	}
	return behind
}
