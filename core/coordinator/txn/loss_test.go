package txn

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// ownTopic holds the harness's log.
const ownTopic = metadata.OffsetsTopic

func (h *harness) query(e int16, leaderEpoch int32, mode event.QueryMode) event.Body {
	return h.do(&event.QueryTxn{Producer: epoch(e), TP: event.TP{Topic: h.topic}, LeaderEpoch: leaderEpoch, Mode: mode})
}

// TX-11. The log ends with a prepared commit, and the producer's next transaction is open.
func TestLoss_FencesTheProducer(t *testing.T) {
	for version, wantMarkers := range map[int]int{1: 0, 2: 1} {
		h, next := newHarness(t), int16(version-1)
		h.do(add(0, "t", 0))
		h.Call(end(version, 0, true))
		kept := len(h.Log)
		h.settle()
		h.do(add(next, "t", 0))

		h.Log, h.markers = h.Log[:kept], nil
		h.ElectUncleanly(ownTopic)
		h.settle()
		h.is("repeated commit markers", len(h.markers), wantMarkers)
		for range 2 {
			h.is("orphan", h.query(next, 0, event.QueryConfirm), "&{NONE x false 0}")
			h.is("add", h.do(add(next, "t", 0)), "&{NONE  [PRODUCER_FENCED]}")
			h.is("highest epoch", h.do(end(2, lastEpoch+1, false)), "&{PRODUCER_FENCED -1 -1}")
			h.is("zombie", h.do(initAs(epoch(next))), "&{PRODUCER_FENCED -1 -1}")
			h.Reload()
		}

		fresh := event.Producer{ID: h.do(initAs(noProducer())).(*event.InitProducerIDReply).ProducerID}
		h.is("new producer ID", fresh.ID > 100, true)
		h.is("forgotten", h.query(next, 0, event.QueryPeek), "&{NONE  false 0}")
		h.Reload()
		h.is("fenced only once", h.c.View("x").Producer, fresh)
	}
}

func TestLoss_InAPartitionPreventsTheCommit(t *testing.T) {
	h := newHarness(t)
	h.do(h.write(0, true))
	h.ElectUncleanly("t")
	h.do(add(0, "t", 0, 1))
	h.Reload()
	h.is("commit", h.do(end(2, 0, true)), "&{PRODUCER_FENCED -1 -1}")
	h.is("state", h.state(), "CompleteAbort")

	h.do(h.write(1, true))
	h.Reload()
	h.is("later commit", h.do(end(2, 1, true)), "&{NONE 100 2}")
	h.is("aborted", h.query(0, 1, event.QueryFence), "&{NONE x false 0}")
	h.is("committed", h.query(1, 1, event.QueryFence).(*event.TxnStatus).CommittedMs > 0, true)
}

func TestQuery_FencesOnlyForTheCurrentLeader(t *testing.T) {
	h := newHarness(t)
	h.do(h.write(0, true))
	h.ElectUncleanly("t")
	h.is("deposed leader", h.query(0, 0, event.QueryFence), "&{COORDINATOR_NOT_AVAILABLE  false 0}")
	h.is("confirmation", h.query(0, 1, event.QueryConfirm), "&{NONE x true 0}")
	h.is("state", h.state(), "Ongoing")
	h.query(0, 1, event.QueryFence)
	h.is("state", h.state(), "CompleteAbort")

	h.Paused = true
	h.is("confirmation without a write", h.query(0, 1, event.QueryConfirm), nil)
}
