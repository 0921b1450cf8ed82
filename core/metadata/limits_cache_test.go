package metadata

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

func TestLimitsCache_AgreesWithSettings(t *testing.T) {
	static, err := NewSettings(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		draw := func(key string, values int) []event.ConfigEntry {
			if n := rapid.IntRange(0, values).Draw(t, key); n > 0 {
				return []event.ConfigEntry{{Key: key, Value: strconv.Itoa(n)}}
			}
			return nil
		}
		var cache LimitsCache
		s := *static
		for i := range 200 {
			if i%50 == 0 {
				s.broker, s.cluster = draw("log.retention.bytes", 1), draw("log.roll.jitter.ms", 1)
			}
			configs := draw("retention.ms", 3*maxCachedLimits)
			limits, jitter := cache.evaluate(&s, configs)
			if limits != s.Limits(configs) || jitter != s.topicNumber("segment.jitter.ms", configs) {
				t.Fatalf("got %+v and jitter %d for %v with %v and %v", limits, jitter, configs, s.broker, s.cluster)
			}
			if len(cache.entries) > maxCachedLimits {
				t.Fatalf("the cache has %d entries", len(cache.entries))
			}
		}
	})
}
