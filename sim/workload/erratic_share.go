package workload

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// erraticShareMember is an erratic client's part in erraticShareGroup.
type erraticShareMember struct {
	configured bool
	epoch      int32
	sessions   []int32    // the next epoch, by broker
	delivered  []delivery // oldest first; acknowledged ones stay
	fresh      int        // how many of the last deliveries are not acknowledged yet
}

// delivery is a range of offsets that a member has acquired.
type delivery struct {
	partition   int32
	first, last int64
}

func (e *erratic) useShareGroup() {
	switch n, s := e.Below(20), &e.share; {
	case !s.configured || e.varies(40):
		e.configureShareGroup()
	case n < 2 && s.epoch > 0 && e.varies(3):
		e.confuseGroupType(erraticShareGroup)
	case n < 2:
		e.tell(destination{key: erraticShareGroup}, e.shareAdminRequest())
	case n < 6 || s.epoch == 0 && n < 12:
		e.shareHeartbeat()
	default:
		e.shareFetch()
	}
}

func (e *erratic) configureShareGroup() {
	e.clientID = ""
	req := setConfigs(kmsg.ConfigResourceTypeGroupConfig, erraticShareGroup, "share.auto.offset.reset=earliest")
	e.varyShareConfigs(&req.Resources[0])
	if r := e.send(e.c.defaultBroker, req); r != nil {
		e.share.configured = true
	}
}

func (e *erratic) shareAdminRequest() kmsg.Request {
	switch e.Below(6) {
	case 0:
		return &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{erraticShareGroup, erraticGroup}}
	case 1:
		g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: erraticShareGroup}
		for _, name := range e.someTopics()[e.Below(2):] {
			g.Topics = append(g.Topics,
				kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: allPartitions()})
		}
		return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
	case 2:
		req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: erraticShareGroup}
		for _, name := range e.someTopics() {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
		}
		return req
	case 3:
		return e.groupAdminRequest(erraticShareGroup)
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: erraticShareGroup}
	for _, name := range e.someTopics() {
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{
			Topic: name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{
				{Partition: e.anyPartition(), StartOffset: int64(e.LogBetween(1, 256) - 1)},
			},
		})
	}
	return req
}

func (e *erratic) shareMemberID() string { return fmt.Sprintf("member-%d", e.c.id) }

func (e *erratic) shareHeartbeat() {
	s := &e.share
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: erraticShareGroup, MemberID: e.shareMemberID(), MemberEpoch: s.epoch,
		SubscribedTopicNames: []string{e.c.topics[0].Name},
	}
	if s.epoch > 0 {
		req.MemberEpoch = fault.Pick(e.Seq, s.epoch, s.epoch, s.epoch+1, event.EpochLeave, event.EpochLeave)
	}
	if e.varies(3) {
		req.SubscribedTopicNames = e.someTopics()
	}
	if s.epoch > 0 && e.varies(3) {
		req.MemberEpoch, req.SubscribedTopicNames = s.epoch, nil // unchanged
	}
	if r, ok := e.call(destination{key: erraticShareGroup}, req).(*kmsg.ShareGroupHeartbeatResponse); ok {
		if r.ErrorCode == 0 || event.Code(r.ErrorCode) == event.CodeUnknownMemberID {
			s.epoch = max(r.MemberEpoch, 0)
		}
	}
}

// toAcknowledge returns the offsets to acknowledge: usually the oldest that the member holds, and otherwise those of an
// earlier delivery or their neighbors, which another member may hold. ok is false for none.
func (e *erratic) toAcknowledge() (d delivery, ok bool) {
	s := &e.share
	switch n := len(s.delivered); {
	case n > 0 && e.OneIn(3):
		d = s.delivered[n-e.LogBetween(1, n)]
		shift := fault.Pick(e.Seq, 0, 0, 1, d.last-d.first+1)
		d.first, d.last = d.first+shift, d.last+shift
		return d, true
	case s.fresh > 0 && !e.OneIn(4):
		s.fresh--
		d = s.delivered[n-s.fresh-1]
		d.first += int64(e.Below(2)) * (d.last - d.first)
		return d, true
	}
	return delivery{partition: e.anyPartition()}, false
}

// shareFetch sends a ShareFetch or a ShareAcknowledge for one partition.
func (e *erratic) shareFetch() {
	s, t := &e.share, &e.c.topics[0]
	d, acknowledges := e.toAcknowledge()
	broker := e.c.leader(t, d.partition)
	if broker == noLeader {
		e.stale = true
		return
	}
	epoch := s.sessions[broker]
	if e.OneIn(6) {
		epoch = fault.Pick(e.Seq, epoch-1, epoch+1, event.EpochJoin, event.EpochLeave)
	}
	onResult := func(code int16) {
		switch event.Code(code) {
		case event.CodeNone:
			s.sessions[broker] = epoch + 1
		case event.CodeShareSessionNotFound, event.CodeInvalidShareSessionEpoch:
			if epoch == s.sessions[broker] {
				s.sessions[broker] = event.EpochJoin
			}
		}
	}
	kind := fault.Pick(e.Seq, event.AckAccept, event.AckAccept, event.AckRelease, event.AckRelease, event.AckReject,
		event.AckRenew, event.AckGap)
	if acknowledges && epoch != event.EpochJoin && (kind == event.AckRenew || e.OneIn(2)) || e.OneIn(30) {
		e.shareAcknowledge(broker, epoch, d, kind, onResult)
		return
	}

	p := kmsg.ShareFetchRequestTopicPartition{Partition: d.partition}
	if acknowledges && epoch != event.EpochJoin {
		p.AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: d.first, LastOffset: d.last, AcknowledgeTypes: []int8{int8(kind)}},
		}
	}
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(erraticShareGroup), MemberID: new(e.shareMemberID()), ShareSessionEpoch: epoch,
		MaxWaitMillis: int32(e.Below(30)), MinBytes: 1, MaxBytes: 1 << 16, MaxRecords: int32(e.LogBetween(1, 8)),
		ShareAcquireMode: fault.Pick[int8](e.Seq, 0, 1, 1),
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: t.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}},
		},
	}
	if epoch > 0 && e.varies(4) {
		req.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{
			{TopicID: t.id, Partitions: []int32{e.anyPartition()}},
		}
	}
	r, ok := e.send(broker, req).(*kmsg.ShareFetchResponse)
	if !ok {
		return
	}
	onResult(r.ErrorCode)
	for _, topic := range r.Topics {
		for i := range topic.Partitions {
			got := &topic.Partitions[i]
			e.stale = e.stale || got.Partition == d.partition && event.Code(got.ErrorCode).WrongLeader()
			for _, a := range got.AcquiredRecords {
				s.delivered = append(s.delivered, delivery{got.Partition, a.FirstOffset, a.LastOffset})
				s.fresh++
			}
		}
	}
}

func (e *erratic) shareAcknowledge(broker int, epoch int32, d delivery, kind event.AckType, onResult func(int16)) {
	p := kmsg.ShareAcknowledgeRequestTopicPartition{
		Partition: d.partition,
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: d.first, LastOffset: d.last, AcknowledgeTypes: []int8{int8(kind)}},
		},
	}
	r, ok := e.send(broker, &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: new(erraticShareGroup), MemberID: new(e.shareMemberID()), ShareSessionEpoch: epoch,
		IsRenewAck: kind == event.AckRenew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: e.c.topics[0].id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}},
		},
	}).(*kmsg.ShareAcknowledgeResponse)
	if ok {
		onResult(r.ErrorCode)
	}
}
