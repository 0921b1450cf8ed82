package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
)

// epochEnd returns the leader's largest epoch that is at most epoch, and its end offset (KIP-279). It uses the epoch
// cache, which checkDerived compares with the batches, because epochs without records count too.
func (s *state) epochEnd(epoch int32) (found int32, end int64) {
	switch {
	case epoch < 0 || epoch > s.epoch:
		return -1, -1
	case epoch == s.epoch:
		return epoch, s.end
	}
	end = s.end
	for _, e := range slices.Backward(s.epochs) {
		if e.Epoch <= epoch {
			return e.Epoch, end
		}
		end = e.Start
	}
	for _, b := range slices.Backward(s.path.below(s.start).from(s.visible)) { // remote records
		if b.epoch <= epoch {
			return b.epoch, b.next
		}
	}
	return epoch, s.visible
}

func (m *Model) checkEpochEnds(q *request, req *event.OffsetForLeaderEpoch, reply *event.OffsetForLeaderEpochReply) {
	for i, p := range req.Partitions {
		got := reply.Partitions[i]
		at := target{name: p.Name, partition: p.Partition}
		if states, ok := m.explain(q, at, got.Code, func(_ *replicaModel, w window) bool {
			return w.any(func(s *state) bool {
				want := event.EpochEnd{Code: s.leaderCode(p.CurrentEpoch), Epoch: -1, End: -1}
				if want.Code == event.CodeNone {
					want.Epoch, want.End = s.epochEnd(p.Epoch)
				}
				return got == want ||
					want.Code == event.CodeNone && got.Code == event.CodeOffsetNotAvailable && s.hasRemote()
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
func (p path) search(start, timestamp int64) listed {
	best := notFound
	for _, b := range p {
		for i, t := range b.timestamps {
			if offset := b.base + int64(i); offset >= start && t > best.timestamp && t >= timestamp {
				best = (listed{offset, t, b.epoch})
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
	found := path{{base: b.BaseOffset(), epoch: got.Epoch, timestamps: m.timestampsOf(b)}}
	b = got.Next
	if b != nil {
		found = append(found, &batch{base: b.BaseOffset(), epoch: b.LeaderEpoch(), timestamps: m.timestampsOf(b)})
	}
	return found.search(got.Offset, timestamp)
}

func (m *Model) checkListOffsets(q *request, req *event.ListOffsets, reply *event.ListOffsetsReply) {
	for i, p := range req.Partitions {
		code, got := reply.Partitions[i].Code, m.resolve(&reply.Partitions[i], p.Timestamp)
		at := target{name: p.Name, id: p.ID, partition: p.Partition, anyReplica: req.DebugReplica}
		if states, ok := m.explain(q, at, code, func(_ *replicaModel, w window) bool {
			return code == event.CodeNotLeaderOrFollower && w.interrupted() || w.any(func(s *state) bool {
				if req.DebugReplica && s.log != nil {
					return code == event.CodeNone && (p.Timestamp == event.TimestampLatest && got.offset == s.end ||
						p.Timestamp == event.TimestampEarliest && got.offset == s.start)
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

// explainsLookup reports whether the leader's state s yields a ListOffsets result.
func (s *state) explainsLookup(w window, timestamp int64, code event.Code, got listed) bool {
	settled := func(s *state) bool { return s.hw >= s.epochStart } // KIP-207
	switch timestamp {
	case event.TimestampEarliest:
		return code == event.CodeNone && s.isListed(s.visible, got)
	case event.TimestampEarliestLocal:
		return code == event.CodeNone && s.isListed(s.start, got)
	case event.TimestampLatestTiered:
		if s.tier.Start == s.tier.End || s.visible >= s.tier.End {
			return code == event.CodeNone && got == notFound
		}
		return code == event.CodeNone && s.isListed(s.tier.End-1, got)
	case event.TimestampPendingUpload:
		if !s.limits.Tier.Enabled {
			return code == event.CodeNone && got == notFound
		}
		return code == event.CodeNone && s.isListed(max(s.tier.End, s.visible), got)
	case event.TimestampLatest:
		if !settled(s) {
			return code == event.CodeOffsetNotAvailable
		}
		return code == event.CodeNone && got == listed{s.hw, -1, s.epoch}
	}
	if code != event.CodeNone {
		return code == event.CodeOffsetNotAvailable && !settled(s)
	}
	// The log start offset may advance during the search.
	return (got != notFound || settled(s)) &&
		w.any(func(o *state) bool { return s.path.below(s.hw).mayFind(o, timestamp, got) })
}

// isListed reports whether got is offset with its leader epoch, which may be unknown for a remote record.
func (s *state) isListed(offset int64, got listed) bool {
	rest := s.path.from(offset)
	return got.offset == offset && got.timestamp == -1 && (len(rest) == 0 && got.epoch <= s.epoch ||
		len(rest) > 0 && got.epoch == rest[0].epoch || s.isRemote(offset) && got.epoch == -1)
}

// mayFind reports whether a search in a log with the start offset and compacted range of s can give got. Any compacted
// record may be missing, so got must be real and no worse than the best record that is certainly present.
func (p path) mayFind(s *state, timestamp int64, got listed) bool {
	certain := p.search(max(s.visible, s.rewritten), timestamp)
	if got.offset < s.visible || got.offset >= s.rewritten {
		return got == certain
	}
	if timestamp == event.TimestampMax {
		timestamp = certain.timestamp
	}
	return got.timestamp >= timestamp && got == p.search(got.offset, got.timestamp)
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
		if states, ok := m.explain(q, at, got.Code, func(r *replicaModel, w window) bool {
			return w.any(func(s *state) bool {
				want, end := p.Offset, min(s.hw, s.flushed)
				if want == event.HighWatermark {
					want = end
				}
				switch got.Code {
				case event.CodeNotLeaderOrFollower:
					return s.role != replica.Leader || s.stopping || s.epoch != w.first().epoch
				case event.CodeRequestTimedOut:
					return m.timedOut(q, req.TimeoutMs)
				case event.CodePolicyViolation:
					return s.log != nil && !s.limits.Deleted
				case event.CodeOffsetOutOfRange:
					return s.role == replica.Leader && (want < 0 || want > end)
				}
				return got.Code == event.CodeNone && s.role == replica.Leader && want >= 0 && want <= end &&
					got.LowWatermark >= want && w.any(func(o *state) bool {
					return m.deletedOnISR(r, o, got.LowWatermark)
				})
			})
		}); !ok {
			m.failf(property.OffsetResponse, "DeleteRecords of %+v got %+v, but %s", p, got, states)
		}
	}
}

// deletedOnISR reports whether the leader and its in-sync followers have all deleted the records below offset.
func (m *Model) deletedOnISR(r *replicaModel, s *state, offset int64) bool {
	return s.visible >= offset && !slices.ContainsFunc(s.isr, func(id event.NodeID) bool {
		other := r.replicas[id].last
		return other != nil && other.start < offset && !m.mayHaveLost(id, r.tp)
	})
}
