package mirror

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/property"
)

// checkPositions acts as a consumer that moves from the source to a promoted partition, which has taken a write
// (promotion-positions).
func (o *operator) checkPositions(at place) {
	o.retry(property.Liveness, func() string {
		copies := o.target.Ledger().Image()
		origin, _ := copies.Origin(at.topic)
		copied, original := copies.TopicNamed(at.topic), o.source.Ledger().Image().Topic(origin.Topic)
		if copied == nil || original == nil || original.Partition(at.partition) == nil {
			return ""
		}
		if copied.ID != original.ID && !o.deleting[at.topic] && original.FirstName() == at.topic {
			o.fail(property.PromotionPositions, "the first copy of %s has the ID %s, not %s",
				at.topic, copied.ID, original.ID)
		}
		o.source.Count(property.PromotionPositions)
		known := original.Partition(at.partition).LeaderEpoch
		if epoch := copied.Partition(at.partition).LeaderEpoch; epoch <= known {
			o.fail(property.PromotionPositions, "%s has leader epoch %d, but %d in the source", at, epoch, known)
		}
		return o.checkEpochEnd(at, int32(o.rand.IntN(int(known)+1)))
	})
}

// checkEpochEnd checks that a leader epoch of the source ends between the copied records and the target's own. It
// returns why it could not find out, or "".
func (o *operator) checkEpochEnd(at place, epoch int32) (obstacle string) {
	resp := request[*kmsg.OffsetForLeaderEpochResponse](o.client, o.target, o.target.leader(at.topic, at.partition),
		&kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: at.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
				{Partition: at.partition, CurrentLeaderEpoch: -1, LeaderEpoch: epoch},
			},
		}}})
	got := o.read(o.target, at)
	if resp == nil || resp.Topics[0].Partitions[0].ErrorCode != 0 || got == nil {
		return fmt.Sprintf("the end of leader epoch %d in %s cannot be read", epoch, at)
	}
	end := resp.Topics[0].Partitions[0].EndOffset
	for _, e := range got.records {
		if !e.marker && (e.key == localKey) != (e.offset >= end) {
			o.fail(property.PromotionPositions, "%s: the source's leader epoch %d ends at offset %d, but offset %d "+
				"has the key %q", at, epoch, end, e.offset, e.key)
			break
		}
	}
	return ""
}
