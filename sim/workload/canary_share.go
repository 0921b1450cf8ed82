package workload

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// deliverShare writes a record, joins the canary's group, acquires records and accepts them. The partition's
// leader must load and save the group's state at the coordinator, which is often on another broker.
func (k *Canary) deliverShare() {
	join := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: k.Key, MemberID: k.Key, SubscribedTopicNames: []string{CanaryTopic},
	}
	if len(k.Partitions) == 0 {
		k.call(destination{key: k.Key}, join)
		return
	}
	for { // After any error, the member or its session may have ended.
		k.produce(nil)
		k.call(destination{key: k.Key}, join)
		if acquired := k.acquire(); len(acquired) > 0 && k.accept(acquired) {
			return
		}
	}
}

func anyError(event.Code) bool { return true }

// acquire opens a share session and fetches. A group starts at the end of a partition, so its first fetch is empty.
func (k *Canary) acquire() (acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	p := kmsg.NewShareFetchRequestTopicPartition()
	p.Partition = k.partition()
	k.callUntil(request{to: canaryLeader(p.Partition), msg: &kmsg.ShareFetchRequest{
		Version: 1, GroupID: &k.Key, MemberID: &k.Key, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: 1000, BatchSize: 1000,
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: k.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}},
		},
	}, check: func(resp kmsg.Response) event.Code {
		r := resp.(*kmsg.ShareFetchResponse)
		var got kmsg.ShareFetchResponseTopicPartition
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 {
			got = r.Topics[0].Partitions[0]
		}
		acquired = got.AcquiredRecords
		if len(acquired) == 0 {
			return cmp.Or(event.Code(r.ErrorCode), event.Code(got.ErrorCode), event.CodeRequestTimedOut)
		}
		return event.CodeNone
	}}, anyError)
	return acquired
}

// accept acknowledges records. The leader responds once the coordinator has saved that.
func (k *Canary) accept(acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) (ok bool) {
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: k.partition()}
	for _, a := range acquired {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{int8(event.AckAccept)},
			})
	}
	o := k.callUntil(request{to: canaryLeader(p.Partition), msg: &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: &k.Key, MemberID: &k.Key, ShareSessionEpoch: event.EpochLeave,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: k.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}},
		},
	}, check: func(resp kmsg.Response) event.Code {
		r := resp.(*kmsg.ShareAcknowledgeResponse)
		if r.ErrorCode != 0 {
			return event.Code(r.ErrorCode)
		}
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	}}, anyError)
	return o.code == event.CodeNone
}
