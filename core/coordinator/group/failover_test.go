package group

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// G-7
func TestFailover_StaticMemberRestartedDuringRebalance(t *testing.T) {
	for _, removed := range []bool{false, true} {
		h := newHarness(t)
		m, next := h.stable("", "i"), h.classic("i")
		if removed {
			m[1].leave()
			next.join()
			m[0].join()
		} else {
			m[0].join()
			next.join()
		}
		h.is("join", next.joined().Code, event.CodeNone)
		h.Reload()
		h.is("old process", m[1].heartbeat(), event.CodeFencedInstanceID)
		h.is("state", h.state(), statePreparing)
		m[0].join()
		h.is("new process", next.join(), event.CodeNone)
		m[0].sync()
		h.is("assignment", h.assigned(next.sync()), "[1 3 5]")
	}
}

func TestFailover_AfterDowngradeAssignsEveryPartition(t *testing.T) {
	h := newHarness(t)
	a, b := h.stable("i")[0], h.consumer("b", "")
	b.heartbeat()
	a.join()
	h.is("partitions in the mixed group", len(h.assigned(a.sync())), 3)
	b.Epoch = event.EpochLeave
	b.heartbeat()
	h.Reload()
	a = h.classic("i")
	a.join()
	h.is("assignment", h.assigned(a.sync()), "[0 1 2 3 4 5]")
}

// G-2
func TestFailover_TombstoneExpiresDuringLoading(t *testing.T) {
	h := newHarness(t)
	h.Call(adminCommit("t", 1))
	large := adminCommit("u", 2)
	large.Topics[0].Partitions[0].Metadata = strings.Repeat("m", 4000)
	for range 6 {
		h.Call(large)
	}
	h.Call(&event.OffsetDelete{GroupID: "g", Topics: firstPartition("t")})
	h.Apply(&metadata.PartitionChangeRecord{
		Topic: h.Image.TopicNamed(metadata.OffsetsTopic).ID, Leader: 1, Recovering: -1,
	})
	h.is("the first page has the offset", h.c.groups["g"].offsets.get("t", 0) != nil, true)
	h.Compact(false)
	h.wait(1)
	h.is("offsets", []int64{h.offset("t"), h.offset("u")}, "[-1 2]")
}

// G-10. The successor has admitted the member "new", and the writes of the deposed coordinator time out.
func TestFailover_DeposedCoordinatorFencesNoStaticMember(t *testing.T) {
	member := event.Member{MemberID: "new", InstanceID: "i"}
	classic := func(req event.Rejectable) func(*harness) event.Rejectable {
		return func(h *harness) event.Rejectable { h.stable("i"); return req }
	}
	consumer := func(epoch int32) func(*harness) event.Rejectable {
		return func(h *harness) event.Rejectable {
			h.consumer("old", "i").heartbeat()
			next := h.consumer("new", "i")
			next.Epoch = epoch
			return &next.ConsumerHeartbeat
		}
	}
	for name, prepare := range map[string]func(*harness) event.Rejectable{
		"heartbeat":         classic(&event.Heartbeat{GroupID: "g", Member: member}),
		"commit":            classic(commitOf(member, 1, "t", 1, 0)),
		"KIP-848 join":      consumer(event.EpochJoin),
		"KIP-848 heartbeat": consumer(1),
	} {
		h := newHarness(t)
		req := prepare(h)
		h.Failure = event.CodeRequestTimedOut
		h.is(name, h.Call(req).Reply, req.ErrorReply(event.Failure{Code: event.CodeCoordinatorNotAvailable}))
	}
}
