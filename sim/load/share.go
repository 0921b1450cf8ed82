package load

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// shareConsumer is one member of a share group. It reads the first partition of a topic, and accepts every record.
type shareConsumer struct {
	client
	meter    *Meter
	group    string
	route    route
	epoch    int32 // of its share session
	acquired []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
}

// Share starts a member of a share group, which must have subscribed to the topic. Its meter has no delays.
func (l *Load) Share(topic, group string) *Meter {
	c := &shareConsumer{meter: l.newMeter(topic), group: group}
	c.client = client{task: l.start(c.run), topic: topic}
	return c.meter
}

func (c *shareConsumer) run(now event.Time) {
	for _, k := range c.conns {
		k.receive(now)
	}
	c.resolve(now, &c.route)
	if k := c.route.leader; k != nil && k.canSend(now, 1) {
		c.fetch(now, k)
	}
}

func (c *shareConsumer) fetch(now event.Time, k *conn) {
	request := &kmsg.ShareFetchRequest{
		Version: 1, GroupID: &c.group, MemberID: &c.group, ShareSessionEpoch: c.epoch, MaxWaitMillis: 500, MinBytes: 1,
		MaxBytes: 50 << 20, MaxRecords: 1, BatchSize: 1, Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID:    c.task.load.image.TopicNamed(c.topic).ID,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: c.acquired}},
		}},
	}
	c.acquired = nil
	c.epoch++
	var response kmsg.ShareFetchResponse
	k.send(now, request, &response, func(ok bool) {
		now := c.task.load.cluster.Now()
		if !ok || response.ErrorCode != 0 {
			c.epoch = 0
			c.route.fail(now)
		}
		for _, t := range response.Topics {
			for _, a := range t.Partitions[0].AcquiredRecords {
				c.acquired = append(c.acquired, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{1},
				})
			}
			c.meter.addSuccess(now, 0, len(t.Partitions[0].Records), 0)
		}
	})
}
