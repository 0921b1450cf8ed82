package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// resourceChecker checks the memory that caches keep alive (cache-memory) and the bytes read per operation
// (bytes-read).
type resourceChecker struct {
	events       int                    // since the last check of the usage
	midTurn      bool                   // the last event was not the last of its turn
	largestBatch int64                  // in any produce request or coordinator's write so far
	fetches      map[request]*fetchCost // in progress; never iterated
}

// fetchCost follows the messages between a fetch's router and the shards of other workers. Those within a worker are
// not visible.
type fetchCost struct {
	limit, read int64
	reported    map[int]event.ShardFetchState // by item, as last reported before the reads
	granted     map[int]int64                 // bytes by item
}

// usageInterval is the number of events between checks of a node's usage, which are slow. It grows by one for
// every 64 partitions.
const usageInterval = 61

func (c *resourceChecker) onEvent(cl *cluster.Cluster, k *fault.Store, node int, ev *event.Event) violation {
	c.events++
	// A store evicts at the end of a turn. Until then, its cache may hold the buffers of the turn's direct writes.
	due := c.events >= usageInterval+len(cl.Ledger().Partitions())/64 && !c.midTurn
	c.midTurn = ev.More
	if due {
		c.events = 0
		for shard, u := range cl.Usage(node) {
			cl.Count(property.CacheMemory)
			if v := c.checkUsage(k, u); v != (violation{}) {
				cl.Failf(v.Property, "shard %d of node %d: %s", shard, node, v.Text)
			}
		}
	}
	key := request{node, ev.RequestID}
	switch m := ev.Body.(type) {
	case *event.Produce:
		for i := range m.Partitions {
			c.largestBatch = max(c.largestBatch, int64(len(m.Partitions[i].Batch)))
			if p := &m.Partitions[i]; p.LargestRecord > 0 { // it may be stored uncompressed
				c.largestBatch = max(c.largestBatch, int64(p.LargestRecord)*int64(record.Batch(p.Batch).Count()))
			}
		}
	case *event.Fetch:
		put(&c.fetches, key, &fetchCost{
			limit: int64(max(m.MaxBytes, 0)), reported: map[int]event.ShardFetchState{}, granted: map[int]int64{},
		})
	case *event.ShardState:
		if f := c.fetches[key]; f != nil && len(f.granted) == 0 {
			for i := range m.Items {
				f.reported[m.Items[i].Index] = m.Items[i]
			}
		}
	case *event.ShardData:
		if f := c.fetches[key]; f != nil {
			cl.Count(property.BytesRead)
			return f.onData(m)
		}
	}
	return violation{}
}

func (c *resourceChecker) onEffect(node int, e *event.Effect) {
	key := request{node, e.RequestID}
	switch m := e.Body.(type) {
	case *event.ShardRead:
		if f := c.fetches[key]; f != nil {
			for i := range m.Items {
				f.granted[m.Items[i].Item.Index] = m.Items[i].Bytes
			}
		}
	case *event.FetchReply:
		delete(c.fetches, key)
	}
}

// onData checks that each read is within the upper bound that the fetch was charged, and that all together are within
// its limit. An oversized first batch counts as its grant. Partitions that grew since their report do not count.
func (f *fetchCost) onData(m *event.ShardData) violation {
	for i, item := range m.Index {
		r, st := &m.Results[i], f.reported[item]
		if r.HighWatermark != st.HighWatermark {
			continue
		}
		if int64(r.Bytes()) > st.Bytes+st.Slack {
			return violated(property.BytesRead,
				"a shard read %d bytes of a partition, expected at most the %d that it reported for the fetch's budget",
				r.Bytes(), st.Bytes+st.Slack)
		}
		f.read += min(int64(r.Bytes()), f.granted[item])
	}
	if f.read <= f.limit {
		return violation{}
	}
	return violated(property.BytesRead, "shards read %d bytes of batches for a fetch, expected at most its limit of %d",
		f.read, f.limit)
}

func (c *resourceChecker) checkUsage(k *fault.Store, u store.Usage) violation {
	// A read asks for one extra interval and header, and extends to an index entry at both ends. Entries are at most an
	// interval and a batch apart, or an interval more around a restart.
	excess := k.IndexInterval + record.HeaderSize + 4*(k.IndexInterval+c.largestBatch)
	switch {
	case u.TailBytes > k.TailBytes:
		return violated(property.CacheMemory, "written batches pin %d bytes of buffers, expected at most %d",
			u.TailBytes, k.TailBytes)
	case u.CacheBytes > k.CacheBytes:
		return violated(property.CacheMemory, "the read cache holds %d bytes of buffers, expected at most %d",
			u.CacheBytes, k.CacheBytes)
	case k.IndexBytes > 0 && u.IndexBytes > k.IndexBytes:
		return violated(property.CacheMemory, "saved index entries take %d bytes, expected at most %d", u.IndexBytes,
			k.IndexBytes)
	case u.ReadExcess > excess:
		return violated(property.BytesRead, "a read exceeded its limit by %d bytes on disk, expected at most %d",
			u.ReadExcess, excess)
	}
	return violation{}
}
