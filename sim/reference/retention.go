package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Trimming implements event.Observer. A leader needs a DeleteRecords request or a retention limit for every trim.
func (m *Model) Trimming(tp event.TP, start int64) {
	r, _ := m.observeNow(tp)
	if r == nil {
		return
	}
	s := r.current()
	if start <= r.trimming { // a retention pass may be waiting for this trim, ahead of the other partitions
		for _, other := range m.node.workers[metadata.ShardOf(tp, len(m.node.workers))].replicas {
			other.expired = expiry{}
		}
	}
	r.trimming = max(r.trimming, start)
	if s.role != replica.Leader {
		return
	}
	requested := slices.Contains(r.deletions, start) ||
		start == min(s.hw, s.flushed) && slices.Contains(r.deletions, event.HighWatermark)
	// Package check covers tiered logs. A request accepted while tiering was on may trim after it is off.
	if !requested && !s.damaged && !s.tier.Active && start > m.retentionStart(s, m.mayBeExpired) {
		m.failf(property.Retention,
			"%s: leader deletes below offset %d, but no request asked for that, and retention.bytes=%d and "+
				"retention.ms=%d allow only %d: %s", r, start, s.limits.RetentionBytes, s.limits.RetentionMs,
			m.retentionStart(s, m.mayBeExpired), s)
	}
	r.deletable = max(r.deletable, start)
}

// retentionStart returns the end of the oldest committed segments that are expired or not needed for
// retention.bytes.
func (m *Model) retentionStart(s *state, expired func(*state, *log.Segment) bool) int64 {
	segments, left, start := s.log.Segments(), int64(0), s.start
	if s.limits.RetentionBytes >= 0 {
		for i := range segments {
			left += segments[i].Size
		}
	}
	for i := range segments {
		g := &segments[i]
		left -= g.Size
		surplus := s.limits.RetentionBytes >= 0 && left >= s.limits.RetentionBytes
		if !s.limits.Deleted || g.Size == 0 || g.End > s.hw ||
			!surplus && (s.limits.RetentionMs < 0 || !expired(s, g)) {
			break
		}
		start = max(start, g.End)
	}
	return start
}

func (m *Model) isExpired(s *state, g *log.Segment) bool {
	return g.MaxTimestamp >= 0 && m.wall-g.MaxTimestamp > s.limits.RetentionMs
}

// mayBeExpired also lets a segment with missing or future timestamps age from its last append.
func (m *Model) mayBeExpired(s *state, g *log.Segment) bool {
	held := s.path.below(g.End)
	if _, newest := held.from(g.Base).measure(); newest >= 0 && g.MaxTimestamp <= m.wall {
		return m.wall-newest > s.limits.RetentionMs
	}
	return m.clockFaults || int64((m.w.Now()-held[len(held)-1].appendedAt)/event.Millisecond) >= s.limits.RetentionMs
}

// expiry records since when retention has had to delete the records below start.
type expiry struct {
	start int64
	since event.Time
}

// expirySlack allows for the backoff of a retention pass that found the journal full.
const expirySlack = 25 * event.Millisecond

// checkExpiry checks that no leader keeps a segment for more than a check interval after it must go.
func (m *Model) checkExpiry(replicas []*replicaModel, st *store.Store) {
	period := event.Time(m.w.Plan().Header.RetentionCheckMs) * event.Millisecond
	if period == 0 {
		return
	}
	paused := m.w.Now() <= m.w.PausedUntil(int(m.node.id))+expirySlack // a paused worker cannot run retention
	for _, r := range replicas {
		s, want := r.current(), int64(0)
		if s.role == replica.Leader && !s.stopping && !s.damaged && !s.rebuilding && !r.excluded &&
			!s.tier.Active && !s.limits.Tier.Enabled {
			want = m.retentionStart(s, m.isExpired)
		}
		switch done := max(s.start, r.trimming); {
		case want <= done || !st.CanTrim() || paused:
			r.expired = expiry{}
		case r.expired.start <= done || want < r.expired.start:
			r.expired = expiry{want, m.now}
		case m.now > r.expired.since+period+expirySlack:
			m.failf(property.Retention,
				"%s: records below offset %d have exceeded retention.bytes=%d or retention.ms=%d for %d ms, expected "+
					"their deletion: %s", r, r.expired.start, s.limits.RetentionBytes, s.limits.RetentionMs,
				(m.now-r.expired.since)/event.Millisecond, s)
		}
	}
}
