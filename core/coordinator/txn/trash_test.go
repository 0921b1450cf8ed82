package txn

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A marker follows its topic, also if another topic has its name.
func TestMarkers_FollowDeletedTopics(t *testing.T) {
	for _, undeleted := range []bool{false, true} {
		h := newHarness(t)
		h.do(add(0, "t", 0))
		h.Apply(h.Image.Topic(h.topic).NameRecord("t", 1))
		if undeleted {
			h.Apply(h.Image.StoredTopic(h.topic).NameRecord("other", 0))
		}
		reused := event.TP{Topic: h.CreateTopic("t", 1)}
		h.Reload()
		verified := h.do(&event.VerifyTxn{TransactionalID: "x", Producer: epoch(0), TP: reused})
		h.is("write to the new topic", verified.(*event.TxnResult).Code, event.CodeNone)

		described := h.do(&event.DescribeTransaction{TransactionalID: "x"}).(*event.DescribeTransactionReply)
		isRenamed := func(t event.TopicPartitions) bool { return t.Name == "other" }
		h.is("described under the new name", slices.ContainsFunc(described.Topics, isRenamed), undeleted)

		h.Call(end(1, 0, true))
		var got []event.TP
		for len(h.Sent) > 0 {
			got = append(got, h.Respond(&event.TxnResult{}).(*event.WriteMarker).TP)
		}
		slices.SortFunc(got, event.TP.Compare)
		h.is("markers", got, []event.TP{{Topic: h.topic}, reused})
		h.is("state", h.state(), "CompleteCommit")
	}
}
