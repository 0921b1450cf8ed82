package quorum

import "github.com/highwater-log/highwater/core/event"

// Unknown is the flushed offset of a member that has not fetched with a matching log in the current leader epoch.
const Unknown int64 = -1

// Member is the leader's view of one replica, which may be the leader itself.
type Member struct {
	Node      event.NodeID
	Committed bool  // in the committed ISR
	Proposed  bool  // in the ISR of the pending proposal
	Flushed   int64 // offset after its last durable record, or Unknown
}

// MinISR returns the effective min.insync.replicas: the configured value, capped at replicas and at least 1.
func MinISR(configured, replicas int) int { return max(1, min(configured, replicas)) }

// HighWatermark returns the minimum flushed offset of the committed and proposed ISR members. ok is false if any of
// those offsets is Unknown or the committed ISR has fewer than m members.
func HighWatermark(members []Member, m int) (hw int64, ok bool) {
	committed := 0
	hw = -1
	for i := range members {
		v := &members[i]
		if !v.Committed && !v.Proposed {
			continue
		}
		if v.Flushed == Unknown {
			return -1, false
		}
		if v.Committed {
			committed++
		}
		if hw < 0 || v.Flushed < hw {
			hw = v.Flushed
		}
	}
	if committed == 0 || committed < m {
		return -1, false
	}
	return hw, true
}
