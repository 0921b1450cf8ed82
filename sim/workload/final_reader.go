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
	*script
	consumer   *consumer // builds the requests, and records their results
	leaderless int       // attempts that found no leader
}

func newFinalReader(c *Client, h *fault.Header) *finalReader {
	r := &finalReader{consumer: newConsumer(c, h)}
	r.script = newTask(c, func(*script) { r.run(h.TxnTopics()) })
	r.usesMetadata = true
	r.consumer.call = func(_ Moment, broker int, req kmsg.Request, then func(Moment, kmsg.Response)) {
		c.history[len(c.history)-1].Final = true
		resp := r.exchange(broker, req).resp
		then(r.now, resp)
	}
	return r
}

func (r *finalReader) run(firstTopic int) {
	topics := r.c.topics
	for i := firstTopic; i < len(topics); i++ {
		for p := int32(0); p < topics[i].partitionCount() && !topics[i].ToDelete; p++ {
			r.readPartition(i, p)
		}
	}
	for i := -1; i < len(topics); i++ { // The broker default comes first.
		r.awaitStep()
		if i < 0 || !topics[i].ToDelete {
			r.repeatUntil(func() bool { return describeConfigs(r.script, i, true) })
		}
	}
}

// readPartition returns once the partition is read or has failed too often.
func (r *finalReader) readPartition(index int, partition int32) {
	c, t, position := r.c, &r.c.topics[index], &r.consumer.positions[index][partition]
	reachedEnd, ended := false, false
	for failures := 0; !ended && max(failures, r.leaderless) < maxFinalReadErrors; r.wait() {
		if !r.connectLeader(c, r.now, t, partition) {
			r.backOff()
			if c.leader(t, partition) == noLeader {
				r.leaderless++
			}
			continue
		}
		switch {
		case *position == unset:
			r.consumer.listOffsets(c, r.now, t, partition, event.TimestampEarliest, position)
		case reachedEnd:
			r.consumer.listOffsets(c, r.now, t, partition, event.TimestampLatest, nil)
		default:
			r.consumer.fetch(c, r.now, &fault.Op{Topic: index, Partition: partition}, c.spec.MaxWait)
		}
		op := c.history[len(c.history)-1]
		if op.Outcome == history.Fail {
			r.stale = true
			r.backOff()
		}
		if op.Outcome != history.OK {
			failures++
		} else if op.Kind == history.Fetch {
			failures = 0
			reachedEnd = *position >= op.HighWatermark
		}
		if op.Kind == history.ListOffsets && op.Timestamp == event.TimestampLatest {
			// A new leader may have served the last fetch before its high watermark caught up.
			reachedEnd = op.Outcome != history.OK || *position >= op.Offset
			ended = op.Outcome == history.OK && reachedEnd || event.Code(op.Code) == event.CodeKafkaStorageError
		}
	}
	r.leaderless %= maxFinalReadErrors
}

// partitionCount returns the number of partitions known to exist, capped at the plan's maximum.
func (t *topic) partitionCount() int32 { return min(max(t.Partitions, t.count), t.MaxPartitions()) }
