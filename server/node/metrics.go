package node

import (
	"maps"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/metrics"
)

// Counts implements metrics.Source.
func (s *Server) Counts() *metrics.Broker { return s.counters }

// topicCounter returns the counter for the next responses of c. Those to a broker do not count.
func (c *connection) topicCounter() metrics.TopicCounter {
	if c.usage == nil {
		return metrics.TopicCounter{}
	}
	return c.server.counters.Topics.Counter(c.worker.image.Load())
}

// topicRates returns the recent traffic of the topics that client may describe.
func (s *Server) topicRates(client *event.Identity) any {
	rates := s.counters.Topics.Rates()
	maps.DeleteFunc(rates, func(topic string, _ metrics.TopicRates) bool {
		return !s.allows(client, event.ACLDescribe, event.ACLTopic, topic)
	})
	return rates
}

// Gauges implements metrics.Source. It sums over all connections on each scrape, which keeps shared counters off the
// request path.
func (s *Server) Gauges() metrics.Gauges {
	pool := s.buffers.Stats()
	s.requestBudget.Lock()
	requestBytes := s.requestBudget.Pool.Used()
	s.requestBudget.Unlock()
	f := metrics.Gauges{
		RequestBytes: requestBytes, RequestBytesLimit: s.requestBudget.Pool.Limit,
		MemoryBudget: int64(s.config.Memory), MemoryExceeded: s.pressure.exceeded.Load(),
		BuffersUsed: pool.Used, BuffersFree: pool.Free,
		Ready:    s.isServing(),
		GroupLag: s.groupLag.Load(),
		Findings: s.countFindings(), CredentialExpiries: s.credentialExpiries(),
	}
	for _, c := range s.clients.all() {
		c.mu.Lock()
		f.Connections++
		f.InFlight += c.frames.InFlight()
		f.ConnectionBytes += int64(c.frames.Held())
		c.mu.Unlock()
	}
	f.DiskFree, f.DiskSize, f.DiskKnown = s.diskSpace()
	if meta := s.counters.Workers[0].Read(); meta.IsController && meta.Image != nil {
		f.Leaderless = countLeaderless(meta.Image)
		for _, t := range meta.Image.Trash() {
			f.TrashTopics++
			f.TrashPartitions += int(t.Count())
		}
	}
	return f
}

// countLeaderless counts the partitions without a leader. It visits every partition, so it must not run on an event
// loop.
func countLeaderless(im *metadata.Image) (n int) {
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if p.Leader == metadata.NoLeader {
				n++
			}
		}
	}
	return n
}
