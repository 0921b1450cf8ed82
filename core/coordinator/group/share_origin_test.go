package group

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestShareLoad_StartsAtTheBeginningOfAPartitionNewerThanTheSubscription(t *testing.T) {
	for _, between := range []string{"nothing", "failover", "assignment and failover", "restart of the consumer"} {
		h := newHarness(t)
		beat := func(epoch int32) {
			req := &event.ShareHeartbeat{GroupID: "g", MemberID: "a", Epoch: epoch, Topics: []string{"later", "t", "u"}}
			h.is("heartbeat", h.code(req), event.CodeNone)
		}
		start := func(topic string, partition int32) int64 {
			op := &event.ShareOp{GroupID: "g", Kind: event.ShareLoad, TP: h.Image.TopicNamed(topic).TP(partition)}
			result := h.Call(op).Reply.(*event.ShareResult)
			h.is("load", result.Code, event.CodeNone)
			return result.State.Start
		}
		beat(event.EpochJoin)
		h.is(between+": an old partition", start("t", 5), int64(-1))
		if between == "restart of the consumer" {
			beat(event.EpochLeave)
		}

		one := []event.NodeID{1}
		h.Apply(&metadata.PartitionRecord{
			Partition: 6, Topic: h.Image.TopicNamed("t").ID, Replicas: one, ISR: one, Leader: 1,
		}, &metadata.RemoveTopicRecord{Topic: h.Image.TopicNamed("u").ID})
		h.CreateTopic("u", 2)
		h.CreateTopic("later", 1)
		if between == "assignment and failover" {
			beat(event.EpochJoin)
		}
		if between != "nothing" {
			h.Reload()
		}
		beat(event.EpochJoin)

		h.is(between+": an added partition", start("t", 6), int64(0))
		want := int64(0)
		if between == "restart of the consumer" { // Its subscription is newer than those topics.
			want = -1
		}
		h.is(between+": a topic that was created again", start("u", 1), want)
		h.is(between+": a topic that was created later", start("later", 0), want)
		if between == "nothing" {
			h.is("an old partition that is fetched late", start("t", 4), int64(-1))
		}
	}
}
