package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxFinalReadErrors is the number of consecutive errors after which the final reader skips a partition. The checkers
// then report the missing data.
const maxFinalReadErrors = 30

// finalReader reads every partition up to its high watermark and then lists its latest offset, which is the broker's
// last chance to report a lost tail as damage. Finally it describes all configs.
type finalReader struct {
	consumer
	topic      int
	partition  int32
	reachedEnd bool // the partition was read to its high watermark
	last       *history.Op
	errors     int
	leaderless int // attempts that found no leader
	described  int // config resources done: the broker default first, then the topics
}

func newFinalReader(h *fault.Header) *finalReader {
	return &finalReader{consumer: *newConsumer(h), topic: h.TxnTopics()}
}

func (r *finalReader) done(c *Client) bool {
	return r.topic == len(c.topics) && r.described > len(c.topics)
}

func (r *finalReader) deadline(c *Client) event.Time {
	switch {
	case r.needsRefresh(c):
		return max(r.backoff, r.metadata.deadline())
	case r.busy:
		return event.Never
	}
	return r.backoff
}

func (r *finalReader) pump(c *Client, m Moment) {
	if r.busy || m.Now < r.backoff || !r.ensureFresh(c, m) {
		return
	}
	r.advancePartition(c)
	if r.topic == len(c.topics) {
		r.describeNext(c, m)
		return
	}
	t := &c.topics[r.topic]
	position := &r.positions[r.topic][r.partition]
	if !r.connectLeader(c, m, t, r.partition) {
		r.backoff = r.retryAt
		if c.leader(t, r.partition) == noLeader {
			r.leaderless++
		}
		return
	}
	switch {
	case *position == unset:
		r.listOffsets(c, m, t, r.partition, event.TimestampEarliest, position)
	case r.reachedEnd:
		r.listOffsets(c, m, t, r.partition, event.TimestampLatest, nil)
	default:
		r.fetch(c, m, &fault.Op{Topic: r.topic, Partition: r.partition}, c.spec.MaxWait)
	}
	r.last = c.history[len(c.history)-1]
	r.last.Final = true
}

// describeNext requests the configs of the next resource.
func (r *finalReader) describeNext(c *Client, m Moment) {
	for r.described > 0 && r.described <= len(c.topics) && c.topics[r.described-1].ToDelete {
		r.described++
	}
	if r.done(c) {
		return
	}
	d := describeConfigs(c, m, r.described-1)
	d.op.Final = true
	r.busy = true
	c.call(m, d.req, func(m Moment, response kmsg.Response) {
		r.busy = false
		r.backoff = c.retryTime(m)
		if response != nil && d.finish(c, m, response) {
			r.described++
		}
	})
}

// partitionCount returns the number of partitions known to exist, capped at the plan's maximum.
func (t *topic) partitionCount() int32 { return min(max(t.Partitions, t.count), t.MaxPartitions()) }

// advancePartition moves to the next partition once the current one is read or has failed too often.
func (r *finalReader) advancePartition(c *Client) {
	if r.last != nil {
		r.reachedEnd = r.reachedEnd || r.last.Kind == history.Fetch && r.last.Outcome == history.OK &&
			r.positions[r.topic][r.partition] >= r.last.HighWatermark
		ended := r.last.Kind == history.ListOffsets && r.last.Timestamp == event.TimestampLatest &&
			(r.last.Outcome == history.OK || event.Code(r.last.Code) == event.CodeKafkaStorageError)
		switch {
		case r.last.Outcome != history.OK:
			r.errors++
		case r.last.Kind == history.Fetch:
			r.errors = 0
		}
		r.last = nil
		if ended || r.errors >= maxFinalReadErrors {
			r.partition++
			r.errors, r.reachedEnd = 0, false
		}
	}
	if r.leaderless >= maxFinalReadErrors {
		r.partition++
		r.errors, r.leaderless, r.reachedEnd = 0, 0, false
	}
	for r.topic < len(c.topics) && (r.partition >= c.topics[r.topic].partitionCount() || c.topics[r.topic].ToDelete) {
		r.topic, r.partition = r.topic+1, 0
	}
}
