package canary

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin/logs"
)

const fetchBytes = 256 << 10

// historyWait is the wait for records that the leader has, but holds back while its link is full.
const historyWait = 5 * time.Second

var errNotVisible = errors.New("the leader does not return the acknowledged record")

// readRange visits the records from c's offset up to at least end, which a leader has acknowledged. It skips those
// below the log start offset, and returns the offset from which the visits are complete. It fails if the leader has
// nothing more to return after wait, because the high watermark of a new or a replaced leader can lag.
func readRange(
	ctx context.Context, cl *kgo.Client, c *logs.Cursor, end int64, wait time.Duration, visit func(logs.Record),
) (start int64, err error) {
	start = c.Offset
	for c.Offset < end {
		before := c.Offset
		err := c.Read(ctx, cl, fetchBytes, wait, func(r logs.Record) bool {
			visit(r)
			return true
		})
		if errors.Is(err, kerr.OffsetOutOfRange) {
			start, err = logStart(ctx, cl, c)
			c.Offset = max(before, start)
		}
		if err != nil {
			return 0, err
		}
		switch {
		case c.Offset > before:
		case before < c.End && wait < historyWait:
			wait = historyWait
		default:
			return 0, errNotVisible
		}
	}
	return start, nil
}

func logStart(ctx context.Context, cl *kgo.Client, c *logs.Cursor) (int64, error) {
	want := kmsg.NewListOffsetsRequestTopicPartition()
	want.Partition, want.Timestamp = c.Partition, logs.Earliest
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: c.Topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{want}},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(c.Topic.Partitions[c.Partition].Leader)))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return 0, errors.New("the response omits the partition")
	}
	return resp.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}
