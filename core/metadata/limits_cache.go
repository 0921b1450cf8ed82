package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// LimitsCache remembers the limits that recent sets of topic configs gave, because evaluating them costs more than the
// rest of an assignment. All its users must derive their Settings, with At, from the same static ones. The zero value
// is ready to use.
type LimitsCache struct {
	broker, cluster []event.ConfigEntry // the dynamic configs for which entries are valid
	entries         []cachedLimits
}

type cachedLimits struct {
	configs  []event.ConfigEntry
	limits   event.TopicLimits
	jitterMs int64
}

// maxCachedLimits bounds LimitsCache.entries, which is searched linearly.
const maxCachedLimits = 16

// evaluate returns the limits and the segment.jitter.ms of a topic with the given overrides. c may be nil.
func (c *LimitsCache) evaluate(s *Settings, configs []event.ConfigEntry) (_ event.TopicLimits, jitterMs int64) {
	if c == nil {
		return s.Limits(configs), s.topicNumber("segment.jitter.ms", configs)
	}
	if !slices.Equal(c.broker, s.broker) || !slices.Equal(c.cluster, s.cluster) {
		*c = LimitsCache{broker: s.broker, cluster: s.cluster}
	}
	for i := range c.entries {
		if e := &c.entries[i]; slices.Equal(e.configs, configs) {
			return e.limits, e.jitterMs
		}
	}
	if len(c.entries) == maxCachedLimits {
		c.entries = c.entries[:0]
	}
	e := cachedLimits{configs, s.Limits(configs), s.topicNumber("segment.jitter.ms", configs)}
	c.entries = append(c.entries, e)
	return e.limits, e.jitterMs
}
