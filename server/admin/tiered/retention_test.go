package tiered

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/server/admin"
)

func TestCheckRetention(t *testing.T) {
	daysAgo := func(n int) int64 { return time.Now().AddDate(0, 0, -n).UnixMilli() }
	topic := &Topic{Partitions: []*Partition{{}, {Manifest: &tier.Manifest{Start: 1, Segments: []tier.Segment{
		{End: 1, Size: 100, MaxTimestamp: daysAgo(30)}, // It is below the log start offset.
		{End: 2, Size: 100, MaxTimestamp: daysAgo(8)},
		{End: 3, Size: 100, MaxTimestamp: daysAgo(0)},
	}}}}}
	for _, c := range []struct {
		key, value string
		restorer   Restorer
		refused    bool
	}{
		{"retention.ms", "604800000", Restorer{}, true},
		{"retention.ms", "604800000", Restorer{AllowExpiry: true}, false},
		{"retention.ms", "604800000", Restorer{Configs: map[string]string{"retention.ms": "604800000"}}, false},
		{"retention.ms", "864000000", Restorer{}, false},
		{"retention.ms", "-1", Restorer{}, false},
		{"retention.bytes", "100", Restorer{Configs: map[string]string{"retention.ms": "-1"}}, true},
		{"retention.bytes", "101", Restorer{}, false},
	} {
		err := c.restorer.checkRetention(topic, []kmsg.CreateTopicsResponseTopicConfig{{Name: c.key, Value: &c.value}})
		if errors.Is(err, admin.ErrWouldExpire) != c.refused {
			t.Errorf("%+v: got error %v", c, err)
		}
	}
}
