package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Trimming implements event.Observer. A leader needs a DeleteRecords request or a retention limit for every trim.
func (m *Model) Trimming(tp event.TP, start int64) {
	r := m.localReplica(tp)
	if r == nil {
		return
	}
	s := r.current()
	// A retention pass deletes a limited number of segments at a time, and waits for that trim before it continues.
	if start <= r.trimming || s.Log.Find(start) >= log.MaxExpiredSegments {
		for _, other := range m.workerOf(tp).replicas {
			other.expired = expiry{}
		}
	}
	r.trimming = max(r.trimming, start)
	if s.Role != replica.Leader {
		return
	}
	if s.Tier.Active {
		m.checkLocalRetention(r, start)
	}
	m.cl.Count(property.Retention)
	requested := slices.Contains(r.deletions, start) ||
		start == min(s.HW, s.Flushed) && slices.Contains(r.deletions, event.HighWatermark)
	// Package check covers tiered logs. A request accepted while tiering was on may trim after it is off.
	if !requested && !s.Damaged && !s.Tier.Active && start > m.retentionStart(s, m.mayBeExpired) {
		m.failf(property.Retention,
			"%s: leader deletes below offset %d, but no request asked for that, and retention.bytes=%d and "+
				"retention.ms=%d allow only %d: %s", r, start, s.Limits.RetentionBytes, s.Limits.RetentionMs,
			m.retentionStart(s, m.mayBeExpired), s)
	}
}

// checkLocalRetention checks that the leader of a tiered log keeps local records as long as its local limits demand,
// unless they are no longer part of the log or a damaged segment must go.
func (m *Model) checkLocalRetention(r *replicaModel, start int64) {
	s := *r.current()
	s.Limits.Deleted = true
	s.Limits.RetentionBytes, s.Limits.RetentionMs = s.Limits.Tier.LocalBytes, s.Limits.Tier.LocalMs
	m.cl.Count(property.LocalRetention)
	allowed := m.retentionStart(&s, m.mayBeExpired)
	if s.Damaged || start <= max(s.Tier.Start, allowed) || start > s.End {
		return
	}
	m.failf(property.LocalRetention, "%s: leader deletes its local records below offset %d, but "+
		"local.retention.bytes=%d and local.retention.ms=%d allow only %d: %s", r, start, s.Limits.RetentionBytes,
		s.Limits.RetentionMs, allowed, &s)
}

// retentionStart returns the end of the oldest committed segments that are expired or not needed for
// retention.bytes.
func (m *Model) retentionStart(s *state, expired func(*state, *log.Segment) bool) int64 {
	segments, left, start := s.Log.Segments(), int64(0), s.Start
	if s.Limits.RetentionBytes >= 0 {
		for i := range segments {
			left += segments[i].Size
		}
	}
	for i := range segments {
		g := &segments[i]
		left -= g.Size
		surplus := s.Limits.RetentionBytes >= 0 && left >= s.Limits.RetentionBytes
		if !s.Limits.Deleted || g.Size == 0 || g.End > s.HW ||
			!surplus && (s.Limits.RetentionMs < 0 || !expired(s, g)) {
			break
		}
		start = max(start, g.End)
	}
	return start
}

// reached returns the time by which the current step expires data. Package check compares it with the true time.
func (m *Model) reached() int64 {
	if m.cl == nil {
		return m.wall
	}
	return m.cl.Reached()
}

func (m *Model) isExpired(s *state, g *log.Segment) bool {
	return g.MaxTimestamp >= 0 && m.reached()-g.MaxTimestamp > s.Limits.RetentionMs
}

// mayBeExpired also lets a segment with missing or future timestamps age from its last append.
func (m *Model) mayBeExpired(s *state, g *log.Segment) bool {
	held := s.Path.Below(g.End)
	if newest := s.newestIn(g); newest >= 0 && g.MaxTimestamp <= m.reached() {
		return m.reached()-newest > s.Limits.RetentionMs
	}
	if len(held) == 0 {
		return false
	}
	age := m.cl.OnFastestClock(m.cl.Now() - held[len(held)-1].AppendedAt)
	return int64(age/event.Millisecond) >= s.Limits.RetentionMs
}

// newestIn returns the timestamp from which segment g ages, or -1. A replica that has copied a compacted range never
// had the records that compaction removed, so those do not count. Package check verifies that compaction keeps the
// timestamps of batches and segments.
func (s *state) newestIn(g *log.Segment) int64 {
	_, newest := s.Path.Below(g.End).From(g.Base).Measure()
	if g.Base < s.Rewritten {
		return min(newest, g.MaxTimestamp)
	}
	return newest
}

// expiry records since when retention has had to delete the records below start.
type expiry struct {
	start int64
	since event.Time
	store *store.Store // Each shard has its own interval, so the time starts over when the replica moves.
}

// expirySlack allows for the backoff of a retention pass that found the journal full.
const expirySlack = 25 * event.Millisecond

// checkExpiry checks that no leader keeps a segment for more than a check interval after it must go.
func (m *Model) checkExpiry(replicas []*replicaModel, st *store.Store) {
	period := event.Time(m.header.RetentionCheckMs) * event.Millisecond
	paused := m.cl.Now() <= m.cl.PausedUntil(int(m.node.id))+expirySlack // a paused worker cannot run retention
	for _, r := range replicas {
		s, want := r.current(), int64(0)
		if s.Role == replica.Leader && !s.Stopping && !s.Damaged && !s.Rebuilding && !r.excluded &&
			!s.Tier.Active && !s.Limits.Tier.Enabled {
			want = m.retentionStart(s, m.isExpired)
		}
		switch done := max(s.Start, r.trimming); {
		case want <= done || !st.CanTrim() || paused:
			r.expired = expiry{}
		case r.expired.start <= done || want < r.expired.start || r.expired.store != st:
			m.cl.Count(property.DeletionSchedule)
			r.expired = expiry{want, m.now, st}
		case m.now > r.expired.since+period+expirySlack:
			m.failf(property.DeletionSchedule,
				"%s: records below offset %d have exceeded retention.bytes=%d or retention.ms=%d for %d ms, expected "+
					"their deletion: %s", r, r.expired.start, s.Limits.RetentionBytes, s.Limits.RetentionMs,
				(m.now-r.expired.since)/event.Millisecond, s)
		}
	}
}
