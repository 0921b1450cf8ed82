package txn

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestEnforceFences_AbortsEverywhereAndFences(t *testing.T) {
	for _, hasRecords := range []bool{true, false} {
		h := newHarness(t)
		h.CreateTopic("other", 1)
		h.do(add(0, "other", 0))
		req := &event.EnforceFences{Fences: []event.Fence{{Topic: h.topic, Mirror: "m", Epoch: 1}}, ListOnly: true}
		enforce := func() *event.EnforceFencesReply { return h.do(req).(*event.EnforceFencesReply) }
		h.is("unrelated", enforce().Transactions, "[]")
		partitions := 1
		if hasRecords {
			h.do(add(0, "t", 0))
			partitions++
		} else {
			req.Producers = []int64{100}
		}
		h.is("listed", enforce().Transactions, "[x]")
		req.ListOnly = false
		h.is("unknown fence", enforce().Code, event.CodeInvalidUpdateVersion)
		h.is("state", h.state(), "Ongoing")

		h.Apply(new(metadata.FenceRecord(req.Fences[0])))
		h.is("add", h.do(add(0, "t", 1)), "&{NONE  [POLICY_VIOLATION]}")
		h.is("aborting", enforce().Transactions, "[x]")
		h.is("markers", len(h.markers), partitions)
		h.Reload()
		h.is("aborted", enforce().Transactions, "[]")
		h.is("commit", h.do(end(2, 0, true)), "&{PRODUCER_FENCED -1 -1}")
	}
}
