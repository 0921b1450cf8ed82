package tiered

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/server/admin"
)

// checkRetention fails if t would lose a segment at once under the given configs, unless the operator has chosen that.
// After a take-over, the segment would be the only copy.
func (r *Restorer) checkRetention(t *Topic, configs []kmsg.CreateTopicsResponseTopicConfig) error {
	for _, c := range configs {
		_, chosen := r.Configs[c.Name]
		if chosen || r.AllowExpiry || c.Value == nil || c.Name != "retention.ms" && c.Name != "retention.bytes" {
			continue
		}
		limit, err := strconv.ParseInt(*c.Value, 10, 64)
		if err != nil || limit < 0 {
			continue
		}
		for _, p := range t.Partitions {
			if p.Manifest != nil && exceeds(p.Manifest, c.Name, limit) {
				return fmt.Errorf("%w: partition %d has records beyond %s=%d",
					admin.ErrWouldExpire, p.TP.Partition, c.Name, limit)
			}
		}
	}
	return nil
}

// exceeds reports whether the oldest segment of m is beyond the limit of the config key.
func exceeds(m *tier.Manifest, key string, limit int64) bool {
	i := slices.IndexFunc(m.Segments, func(g tier.Segment) bool { return g.End > m.Start })
	if i < 0 {
		return false
	}
	if key == "retention.bytes" {
		for _, g := range m.Segments[i+1:] {
			limit -= g.Size
		}
		return limit <= 0
	}
	now, since := time.Now().UnixMilli(), m.Segments[i].MaxTimestamp
	if since < 0 || since > now {
		since = m.Segments[i].Uploaded
	}
	return since < now-limit
}
