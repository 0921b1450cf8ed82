package compare

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const sharePartitions = 8

// shareRecords returns the records per partition. They have 100 bytes, in batches of 16 KiB.
func shareRecords(c *target.Cluster) int64 { return 250_000 / int64(len(c.Nodes)) }

func TestShareOneBroker(t *testing.T)    { compareShare(t, 1) }
func TestShareThreeBrokers(t *testing.T) { compareShare(t, 3) }

// compareShare lets one new share group after another accept a whole topic, and reports the median of the last five.
// The earlier ones warm up the JVM.
func compareShare(t *testing.T, nodes int) {
	s := setup{
		nodes: nodes, properties: []string{"offsets.topic.num.partitions=8"},
		kafka: []string{"share.coordinator.state.topic.num.partitions=8", "group.share.assignment.interval.ms=0"},
	}
	both(t, s, func(t *testing.T, c *target.Cluster) []figure {
		cl, topic := fillSharedTopic(t, c)
		var rates []float64
		for begun := time.Now(); len(rates) < 6 || c.IsKafka && time.Since(begun) < 25*time.Second; {
			rates = append(rates, acceptAll(t, c, cl, topic, groupName(len(rates))))
		}
		t.Logf("million records/s by group: %.2f", rates)
		rates = slices.Sorted(slices.Values(rates[len(rates)-5:]))
		return []figure{{fmt.Sprintf("share consumption on %d broker(s), million records/s", nodes), rates[2]}}
	})
}

func fillSharedTopic(t *testing.T, c *target.Cluster) (*kgo.Client, kadm.TopicDetail) {
	cl := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(16<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.UnknownTopicRetries(-1))
	adm, value := kadm.NewClient(cl), make([]byte, 100)
	if _, err := adm.CreateTopic(t.Context(), sharePartitions, int16(len(c.Nodes)), nil, consumedTopic); err != nil {
		t.Fatal(err)
	}
	first := kgo.AbortingFirstErrPromise(cl)
	for i := range int32(sharePartitions * shareRecords(c)) {
		r := &kgo.Record{Topic: consumedTopic, Partition: i % sharePartitions, Value: value}
		cl.Produce(t.Context(), r, first.Promise())
	}
	topics, err := adm.ListTopics(t.Context(), consumedTopic)
	if err = cmp.Or(first.Err(), err); err != nil {
		t.Fatal(err)
	}
	return cl, topics[consumedTopic]
}

// acceptAll consumes with one session per partition, and returns million records per second. The clock starts when
// all have their first records, and stops when the last acceptance is confirmed.
func acceptAll(t *testing.T, c *target.Cluster, cl *kgo.Client, topic kadm.TopicDetail, group string) float64 {
	for _, address := range c.Addresses() {
		if r := process.Run(t, time.Minute, highwater, "group", "config", group, "-b", address,
			"share.auto.offset.reset=earliest"); r.Code != 0 {
			t.Fatal(r.Stderr)
		}
	}
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", SubscribedTopicNames: []string{topic.Topic}}
	target.Eventually(t, 5*time.Minute, func() error {
		r, err := join.RequestWith(t.Context(), cl)
		if err == nil && (r.Assignment == nil || len(r.Assignment.TopicPartitions) == 0) {
			join.MemberEpoch, err = r.MemberEpoch, cmp.Or(kerr.ErrorForCode(r.ErrorCode), errors.New("no assignment"))
		}
		return err
	})
	var sessions [sharePartitions]shareSession
	var early atomic.Int64
	concurrently(t, sharePartitions, func(i int) (err error) {
		s := &sessions[i]
		s.req = kmsg.ShareFetchRequest{
			Version: 2, GroupID: &group, MemberID: new(fmt.Sprint("m", i)), MaxWaitMillis: 500, MinBytes: 1,
			MaxBytes: 50 << 20, MaxRecords: 500, BatchSize: 500, Topics: []kmsg.ShareFetchRequestTopic{
				{TopicID: topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: int32(i)}}},
			},
		}
		s.conn, err = dialGroupConn(c.Nodes[topic.Partitions[int32(i)].Leader-1].Address)
		if err == nil {
			err = s.fetchUntil(t, 1)
		}
		early.Add(s.next)
		return err
	})
	begun := time.Now()
	concurrently(t, sharePartitions, func(i int) error {
		s := &sessions[i]
		defer s.conn.Close()
		err := s.fetchUntil(t, shareRecords(c))
		s.req.ShareSessionEpoch, s.req.MaxWaitMillis = -1, 0
		return cmp.Or(err, s.fetch(t))
	})
	return float64(sharePartitions*shareRecords(c)-early.Load()) / time.Since(begun).Seconds() / 1e6
}

// shareSession sends the requests of a Java consumer with default settings: each accepts the previous one's records.
type shareSession struct {
	conn *groupConn
	req  kmsg.ShareFetchRequest
	next int64
}

func (s *shareSession) fetchUntil(t *testing.T, end int64) (err error) {
	for err == nil && s.next < end {
		err = s.fetch(t)
	}
	return err
}

func (s *shareSession) fetch(t *testing.T) error {
	r, err := s.req.RequestWith(t.Context(), s.conn)
	if err != nil {
		return err
	}
	s.req.ShareSessionEpoch++
	acks, code := &s.req.Topics[0].Partitions[0].AcknowledgementBatches, r.ErrorCode
	*acks = nil
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			code = cmp.Or(code, p.ErrorCode, p.AcknowledgeErrorCode)
			for _, a := range p.AcquiredRecords {
				if a.FirstOffset != s.next || int64(len(p.Records)) < 100*(a.LastOffset-a.FirstOffset) {
					return fmt.Errorf("acquired %+v with %d bytes, want offset %d", a, len(p.Records), s.next)
				}
				s.next = a.LastOffset + 1
				*acks = append(*acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{1},
				})
			}
		}
	}
	return kerr.ErrorForCode(code)
}
