package node

import (
	"context"
	"time"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/retry"
)

// groupLagTimeout limits one measurement of consumer group lag.
const groupLagTimeout = 30 * time.Second

// monitorGroupLag measures the lag of the groups that this broker coordinates, until the broker stops.
func (s *Server) monitorGroupLag() {
	defer s.recoverFatal()
	if s.config.HTTP == nil || s.config.GroupLagSeries == 0 {
		return
	}
	m := &groups.Monitor{Address: InternalSeed, Dial: s.DialInternal, MaxSeries: s.config.GroupLagSeries}
	for retry.Sleep(s.ctx, s.config.GroupLagInterval) == nil {
		s.groupLag.Store(s.measureGroupLag(s.ctx, m))
	}
}

func (s *Server) measureGroupLag(ctx context.Context, m *groups.Monitor) *metrics.GroupLag {
	if image := s.loops[0].image.Load(); image == nil || image.TopicNamed(metadata.OffsetsTopic) == nil {
		return &metrics.GroupLag{}
	}
	ctx, cancel := context.WithTimeout(ctx, groupLagTimeout)
	defer cancel()
	report, err := m.Measure(ctx)
	if err != nil {
		s.log.Debug("cannot measure consumer group lag", "error", err)
	}
	lag := &metrics.GroupLag{Failed: err != nil, Incomplete: report.Incomplete}
	for _, x := range report.Series {
		lag.Series = append(lag.Series,
			metrics.GroupTopicLag{Group: x.Group, Topic: x.Topic, Offsets: x.Offsets, Seconds: x.Seconds})
	}
	return lag
}
