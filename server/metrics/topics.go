package metrics

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// otherTopics is the label for the topics without series of their own. No topic can have this name.
const otherTopics = "(other)"

// rankInterval is the period whose traffic decides which topics have series, if there are too many. A shorter one
// would make Prometheus store more series.
const rankInterval = 5 * time.Minute

// forgetAfter is how long the counts of a topic outlast it. The image may merely be older than a new topic.
const forgetAfter = 10 * time.Second

// The indexes of topicCounts.
const (
	producedBytes = iota
	producedRecords
	topicFetchedBytes
	produceErrors
	fetchErrors
	numTopicCounts
)

type topicCounts [numTopicCounts]uint64

func (c *topicCounts) add(other *topicCounts) {
	for i, n := range other {
		c[i] += n
	}
}

func (c *topicCounts) bytes() uint64 { return c[producedBytes] + c[topicFetchedBytes] }

// topicUsage counts the use of one topic. Topics.mu guards all but pending.
type topicUsage struct {
	pending [numTopicCounts]atomic.Uint64 // since the last drain

	name         string
	missingSince time.Time // from the image; zero while it exists
	hasSeries    bool
	exported     topicCounts // while it has had series
	unassigned   topicCounts // since the last scrape, while it has no series
	ranked       uint64      // bytes in the current rankInterval
	sampled      topicCounts // in the current TrafficInterval
}

// Topics counts the traffic of every topic, and exports that of a bounded number
// (docs/internals/design/cluster.md#diagnostics). The zero value counts nothing. It is safe for concurrent use.
type Topics struct {
	// Limit is the number of topics that may have series. It is set before the first request.
	Limit int

	byID sync.Map // of *topicUsage by event.UUID; connections use it without mu

	mu        sync.Mutex
	other     topicCounts
	rankedAt  time.Time
	sampledAt time.Time
	rates     map[string]TopicRates
}

// TopicRates is the traffic of a topic, per second.
type TopicRates struct {
	In     float64 `json:"in"` // bytes
	Out    float64 `json:"out"`
	Errors float64 `json:"errors"`
}

func (t *Topics) of(id event.UUID) *topicUsage {
	u, found := t.byID.Load(id)
	if !found {
		u, _ = t.byID.LoadOrStore(id, &topicUsage{})
	}
	return u.(*topicUsage)
}

// drain takes the pending counts, and returns the topics that im has.
func (t *Topics) drain(now time.Time, im *metadata.Image) (all []*topicUsage) {
	t.byID.Range(func(id, value any) bool {
		u, topic := value.(*topicUsage), im.Topic(id.(event.UUID))
		if topic == nil {
			u.hasSeries = false
			u.missingSince = cmp.Or(u.missingSince, now)
			if now.Sub(u.missingSince) >= forgetAfter {
				t.byID.Delete(id)
			}
			return true
		}
		u.missingSince = time.Time{}
		var counts topicCounts
		for i := range counts {
			counts[i] = u.pending[i].Swap(0)
		}
		u.name = topic.Name
		u.ranked += counts.bytes()
		u.sampled.add(&counts)
		if u.hasSeries {
			u.exported.add(&counts)
		} else {
			u.unassigned.add(&counts)
		}
		all = append(all, u)
		return true
	})
	return all
}

// assignSeries gives the free series to the busiest topics that have none. Once in each rankInterval, it also takes the
// series from a topic if another has had more than twice its traffic. Each count goes to exactly one series, so none
// decreases.
func (t *Topics) assignSeries(now time.Time, all []*topicUsage) {
	isDue := now.Sub(t.rankedAt) >= rankInterval
	rank := func(u *topicUsage) uint64 {
		switch {
		case !u.hasSeries:
			return u.ranked
		case isDue:
			return 2*u.ranked + 1
		}
		return math.MaxUint64
	}
	if len(all) > t.Limit {
		slices.SortFunc(all, func(a, b *topicUsage) int { return cmp.Compare(rank(b), rank(a)) })
	}
	for i, u := range all {
		u.hasSeries = i < t.Limit
		if u.hasSeries {
			u.exported.add(&u.unassigned)
		} else {
			t.other.add(&u.unassigned)
		}
		u.unassigned = topicCounts{}
		if isDue {
			u.ranked = 0
		}
	}
	if isDue {
		t.rankedAt = now
	}
}

// sample computes the rates since the previous call.
func (t *Topics) sample(now time.Time, im *metadata.Image) {
	if t.Limit == 0 || im == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	elapsed := now.Sub(t.sampledAt).Seconds()
	t.sampledAt, t.rates = now, map[string]TopicRates{}
	for _, u := range t.drain(now, im) {
		if c := u.sampled; c != (topicCounts{}) {
			t.rates[u.name] = TopicRates{
				In: float64(c[producedBytes]) / elapsed, Out: float64(c[topicFetchedBytes]) / elapsed,
				Errors: float64(c[produceErrors]+c[fetchErrors]) / elapsed,
			}
		}
		u.sampled = topicCounts{}
	}
}

// Rates returns the traffic in the last TrafficInterval by topic name, without idle topics. The caller owns the map,
// which is nil if there is no measurement.
func (t *Topics) Rates() map[string]TopicRates {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.rates)
}

// topicSeries is the values of one label.
type topicSeries struct {
	name   string
	counts topicCounts
}

// series returns the counters to export. The topics in sizes count even without traffic, so that rate() sees their
// first requests.
func (t *Topics) series(now time.Time, im *metadata.Image, sizes map[event.UUID]int64) (list []topicSeries) {
	for id := range sizes {
		t.of(id)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.drain(now, im)
	t.assignSeries(now, all)
	for _, u := range all[:min(len(all), t.Limit)] {
		list = append(list, topicSeries{u.name, u.exported})
	}
	return append(list, topicSeries{otherTopics, t.other})
}

func (b *Broker) collectTopics(to chan<- prometheus.Metric) {
	t, im := &b.Topics, b.Workers[0].Read().Image
	if t.Limit == 0 || im == nil {
		return
	}
	sizes := b.topicSizes(im)
	for _, s := range t.series(time.Now(), im, sizes) {
		counter(to, topicProducedBytes, s.counts[producedBytes], s.name)
		counter(to, topicProducedRecords, s.counts[producedRecords], s.name)
		counter(to, topicFetched, s.counts[topicFetchedBytes], s.name)
		counter(to, topicErrors, s.counts[produceErrors], s.name, "Produce")
		counter(to, topicErrors, s.counts[fetchErrors], s.name, "Fetch")
	}

	// The largest topics need not be the busiest, so the sizes have their own ranking.
	otherBytes := int64(0)
	for i, id := range slices.SortedFunc(maps.Keys(sizes), func(x, y event.UUID) int {
		return cmp.Or(cmp.Compare(sizes[y], sizes[x]), x.Compare(y))
	}) {
		if i < t.Limit {
			gauge(to, topicSize, sizes[id], im.Topic(id).Name)
		} else {
			otherBytes += sizes[id]
		}
	}
	gauge(to, topicSize, otherBytes, otherTopics)
}

// topicSizes returns the bytes in this broker's replicas of each topic of im.
func (b *Broker) topicSizes(im *metadata.Image) map[event.UUID]int64 {
	sizes := map[event.UUID]int64{}
	for _, w := range b.Workers {
		for _, replica := range w.Read().Shard.Sizes {
			if im.Topic(replica.Topic) != nil {
				sizes[replica.Topic] += replica.Bytes
			}
		}
	}
	return sizes
}
