package workload

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// beginShareDelivery writes a record, joins the canary's group, acquires records and accepts them. The partition's
// leader must load and save the group's state at the coordinator, which is often on another broker.
func (k *Canary) beginShareDelivery() {
	if len(k.Partitions) == 0 {
		k.joinShareGroup(func() {})
		return
	}
	k.produce(func(code int16) int16 { return ifSucceeded(code, func() { k.joinShareGroup(k.acquire) }) })
}

func (k *Canary) joinShareGroup(next func()) {
	canaryRequest(k, canaryRoute{key: k.Key}, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: k.Key, MemberID: k.Key, SubscribedTopicNames: []string{CanaryTopic},
	}, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return ifSucceeded(r.ErrorCode, next) })
}

// restartShareDelivery begins again, because the member or its session may have ended. It returns code.
func (k *Canary) restartShareDelivery(code int16) int16 {
	k.beginShareDelivery()
	return code
}

// acquire opens a share session and fetches. A group starts at the end of a partition, so its first fetch is empty.
func (k *Canary) acquire() {
	p := kmsg.NewShareFetchRequestTopicPartition()
	p.Partition = k.partition()
	canaryRequest(k, canaryRoute{partition: p.Partition}, &kmsg.ShareFetchRequest{
		Version: 1, GroupID: &k.Key, MemberID: &k.Key, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: 1000, BatchSize: 1000,
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: k.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}},
		},
	}, func(r *kmsg.ShareFetchResponse) int16 {
		var got kmsg.ShareFetchResponseTopicPartition
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 {
			got = r.Topics[0].Partitions[0]
		}
		if len(got.AcquiredRecords) == 0 {
			return k.restartShareDelivery(cmp.Or(r.ErrorCode, got.ErrorCode, int16(event.CodeRequestTimedOut)))
		}
		k.accept(got.AcquiredRecords)
		return 0
	})
}

// accept acknowledges records. The leader responds once the coordinator has saved that.
func (k *Canary) accept(acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: k.partition()}
	for _, a := range acquired {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{int8(event.AckAccept)},
			})
	}
	canaryRequest(k, canaryRoute{partition: p.Partition}, &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: &k.Key, MemberID: &k.Key, ShareSessionEpoch: event.EpochLeave,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: k.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}},
		},
	}, func(r *kmsg.ShareAcknowledgeResponse) int16 {
		code := r.ErrorCode
		if code == 0 {
			code = r.Topics[0].Partitions[0].ErrorCode
		}
		if code != 0 {
			return k.restartShareDelivery(code)
		}
		return 0
	})
}
