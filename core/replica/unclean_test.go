package replica

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// filledLog is a log that claims to have flushed records up to end.
type filledLog struct {
	*log.Log
	end int64
}

func (l filledLog) End() int64     { return l.end }
func (l filledLog) Flushed() int64 { return l.end }

// After an unclean election, a follower that has deleted all its records restarts at the leader's log start offset
// before it may join the ISR.
func TestReplica_EmptyFollowerResetsAfterUncleanElection(t *testing.T) {
	for _, offset := range []int64{6, 15} {
		a := event.Assignment{
			Leader: 1, LeaderEpoch: 9, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1}, Recovering: true,
		}
		leader := New(Config{Self: 1, Lag: event.Second}, filledLog{log.New(log.Settings{}, 5), 15}, 15)
		leader.Assign(0, a, 0)
		fetch := func(start int64) (FetchDecision, bool) {
			follower := New(Config{Self: 2, Lag: event.Second}, log.New(log.Settings{}, start), start)
			follower.Assign(0, a, 0)
			f, _ := follower.NextFetch()
			decision := follower.OnFetchResponse(0, leader.OnFollowerFetch(f), nil)
			_, joins := leader.ProposeISRChange(0)
			return decision, joins
		}
		if d, joins := fetch(offset); d.Action != Reset || d.To != 5 || joins {
			t.Errorf("empty at %d: got %+v, joins=%t, want a reset to 5", offset, d, joins)
		}
		if d, _ := fetch(5); d.Action != Append {
			t.Errorf("after the reset from %d: got %+v, want an append", offset, d)
		}
	}
}
