package console

import (
	"context"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const (
	maxSamples   = 240  // of each series
	maxLagSeries = 1000 // pairs of group and topic
	// lagSamplingTime is how long after a visit the broker samples lag. Unvisited brokers send no requests.
	lagSamplingTime = 24 * time.Hour
)

// recordLag samples lag until the broker stops.
func (c *console) recordLag() {
	for {
		c.sampleLag()
		select {
		case <-c.Broker.Done():
			return
		case <-time.After(c.LagInterval):
		}
	}
}

func appendSample(samples []lagSample, s lagSample) []lagSample {
	return append(samples[max(0, len(samples)+1-maxSamples):], s)
}

type lagSample struct {
	Time int64 `json:"time"` // Unix milliseconds
	Lag  int64 `json:"lag"`
}

type groupTopic struct{ group, topic string }

// lagHistory is sampled with the broker's identity, and so filtered for each caller.
type lagHistory struct {
	mu     sync.Mutex
	until  time.Time
	series map[groupTopic][]lagSample
}

func (h *lagHistory) keepSampling() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.until = time.Now().Add(lagSamplingTime)
}

func (c *console) sampleLag() {
	h, now := &c.lag, time.Now()
	h.mu.Lock()
	wanted := now.Before(h.until)
	h.mu.Unlock()
	if !wanted {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), gateway.Timeout)
	defer cancel()
	m := groups.Monitor{Address: c.Seed, Dial: c.Broker.DialInternal, MaxSeries: maxLagSeries}
	series := m.MeasureCluster(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	next := map[groupTopic][]lagSample{}
	for _, s := range series {
		if key := (groupTopic{s.Group, s.Topic}); s.Offsets != nil {
			next[key] = appendSample(h.series[key], lagSample{now.UnixMilli(), *s.Offsets})
		}
	}
	oldest := now.Add(-maxSamples * c.LagInterval).UnixMilli()
	for key, samples := range h.series { // an outage must not erase the history
		if next[key] == nil && len(next) < maxLagSeries && samples[len(samples)-1].Time > oldest {
			next[key] = samples
		}
	}
	h.series = next
}

// of returns the history of a group that the caller has described, by topic.
func (h *lagHistory) of(r *gateway.Request, group string) map[string][]lagSample {
	h.keepSampling()
	h.mu.Lock()
	defer h.mu.Unlock()
	byTopic := map[string][]lagSample{}
	for key, samples := range h.series {
		if key.group == group && r.Allowed(event.ACLTopic, key.topic, event.ACLDescribe) {
			byTopic[key.topic] = samples
		}
	}
	return byTopic
}
