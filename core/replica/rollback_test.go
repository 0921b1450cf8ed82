package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// logOf returns a flushed log with one record for each of the given epochs.
func logOf(epochs ...int32) *memLog {
	l := &memLog{}
	for _, e := range epochs {
		l.recs = append(l.recs, rec{epoch: e})
	}
	l.flush(0)
	return l
}

// restarted returns a replica of three that has just started, in leader epoch 9 under node 1.
func restarted(self event.NodeID, l Log, hw int64, isr, elr []event.NodeID) *Replica {
	r := New(Config{Self: self, Lag: 2 * event.Second, DetectsRollback: true}, l, hw)
	r.SetUnconfirmed()
	r.Assign(0, event.Assignment{
		Leader: 1, LeaderEpoch: 9, LeaderBrokerEpoch: 1, Replicas: []event.NodeID{1, 2, 3}, ISR: isr, ELR: elr,
		Limits: event.TopicLimits{MinInsyncReplicas: 2},
	}, int64(self))
	return r
}

func fetchOnce(leader, follower *Replica) FetchResponse {
	f, _ := follower.NextFetch()
	return leader.OnFollowerFetch(f)
}

func TestRollback_LeaderYieldsOnlyToASafeFollower(t *testing.T) {
	type epochs = []int32
	for _, tc := range []struct {
		name                 string
		leader, follower     epochs
		leaderHW, followerHW int64
		outside              bool // The follower is in neither the ISR nor the ELR.
		appended             bool // The leader has served alone, and taken a write.
		want                 Rollback
	}{
		{name: "equal logs", leader: epochs{1, 1}, follower: epochs{1, 1}},
		{name: "shorter follower", leader: epochs{1, 2}, follower: epochs{1}},
		{name: "longer follower", leader: epochs{1}, follower: epochs{1, 1}, want: LeaderMayBeBehind},
		{name: "empty leader", follower: epochs{1}, outside: true, want: LeaderMayBeBehind},
		{name: "committed records", leader: epochs{1}, follower: epochs{1, 1}, followerHW: 2, want: LeaderRolledBack},
		{name: "outsider with a later epoch", leader: epochs{1}, follower: epochs{1, 1, 3}, outside: true,
			want: LeaderMayBeBehind},
		{name: "outsider with two later epochs", leader: epochs{1}, follower: epochs{1, 2, 3}, followerHW: 1,
			outside: true, want: LeaderMayBeBehind},
		{name: "outsider that may have replaced the tail", leader: epochs{1}, follower: epochs{2, 3}, outside: true},
		{name: "outsider that lacks the leader's tail", leader: epochs{1, 1}, follower: epochs{1, 3, 3}, outside: true},
		{name: "member that has replaced that tail", leader: epochs{1, 1}, follower: epochs{1, 3},
			want: LeaderMayBeBehind},
		{name: "member that lacks a committed tail", leader: epochs{1, 1}, leaderHW: 2, follower: epochs{1, 3}},
		{name: "old tail of a follower", leader: epochs{1, 3}, follower: epochs{1, 1, 1}},
		{name: "writes outweigh a doubt", leader: epochs{1}, follower: epochs{1, 1}, appended: true},
		{name: "a proof outweighs writes", leader: epochs{1}, follower: epochs{1, 1}, followerHW: 2, appended: true,
			want: LeaderRolledBack},
		{name: "two committed histories", leader: epochs{1, 3}, leaderHW: 2, follower: epochs{1, 1}, followerHW: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			isr, elr := []event.NodeID{1}, []event.NodeID{2}
			if tc.outside {
				elr = []event.NodeID{3}
			}
			l := logOf(tc.leader...)
			leader := restarted(1, l, tc.leaderHW, isr, elr)
			if tc.appended {
				leader.ExpireComparison(MaxComparisonTime)
				l.recs = append(l.recs, rec{epoch: 9})
				leader.OnAppended(MaxComparisonTime)
			}
			resp := fetchOnce(leader, restarted(2, logOf(tc.follower...), tc.followerHW, isr, elr))
			if got := leader.RollbackOf(2); got != tc.want {
				t.Fatalf("got result %d, want %d", got, tc.want)
			}
			if tc.outside {
				if p, _ := leader.ProposeISRChange(0); p.Successor != nil {
					t.Fatal("the leader yields before it has waited for the ELR")
				}
				leader.ExpireComparison(MaxComparisonTime)
			}
			p, _ := leader.ProposeISRChange(MaxComparisonTime)
			if yields := p.Successor != nil; yields != (tc.want != NoRollback) {
				t.Fatalf("the leader proposes %+v", p)
			}
			if p.Successor != nil && (*p.Successor != event.ISRMember{Node: 2, BrokerEpoch: 2} || resp.Diverging ||
				!leader.IsComparing()) {
				t.Errorf("successor %+v, response %+v, comparing=%t", p.Successor, resp, leader.IsComparing())
			}
		})
	}
}

func TestRollback_DeletedRecordsHideNoFollower(t *testing.T) {
	for _, check := range []func() error{
		checkLeaderYieldsToATrimmedFollower, checkLeaderYieldsToAnEmptyFollower, checkLateFollowerTrimsAndLeads,
	} {
		if err := check(); err != nil {
			t.Error(err)
		}
	}
}

func TestRollback_LeaderWaitsForAnUndecidedFollower(t *testing.T) {
	isr := []event.NodeID{1, 3}
	leader := restarted(1, logOf(1), 0, isr, nil)
	fetchOnce(leader, restarted(2, logOf(1, 2, 3), 0, isr, nil))
	fetchOnce(leader, restarted(3, logOf(1), 0, isr, nil))
	if !leader.IsComparing() {
		t.Error("the leader serves before node 2 has said where epoch 1 ends")
	}
	leader.ExpireComparison(MaxComparisonTime)
	if leader.IsComparing() || leader.IsUnconfirmed() {
		t.Error("the leader waits for node 2 without a limit")
	}
}

// A follower reports records before it has flushed them.
func TestRollback_LeaderWaitsUntilAFollowerThatDeletedMoreHasFlushed(t *testing.T) {
	l, isr := logOf(1), []event.NodeID{1}
	l.start = 1
	l.flush(1)
	l.recs = append(l.recs, rec{epoch: 1})
	leader, follower := restarted(1, logOf(1, 1, 1), 2, isr, nil), restarted(2, l, 2, isr, nil)
	fetchOnce(leader, restarted(3, logOf(1, 1, 1), 2, isr, nil))
	fetchOnce(leader, follower)
	if !leader.IsComparing() {
		t.Fatal("the leader serves a record that a follower has deleted")
	}
	l.flush(2)
	fetchOnce(leader, follower)
	if leader.RollbackOf(2) != LeaderMayBeBehind {
		t.Error("the leader does not yield after the flush")
	}
}

func TestRollback_LeaderStopsWaitingForATrim(t *testing.T) {
	l, isr := logOf(1), []event.NodeID{1, 3}
	l.start = 1
	l.flush(1)
	leader, follower := restarted(1, l, 2, isr, nil), restarted(2, logOf(1, 1, 1), 2, isr, nil)
	for range maxUndecidedFetches {
		fetchOnce(leader, follower)
	}
	if resp := fetchOnce(leader, follower); !resp.Diverging || leader.RollbackOf(2) != NoRollback {
		t.Errorf("got %+v for a follower that keeps deleted records, want it truncated", resp)
	}
}

// emptiedLog has no records, but still knows the epoch of the last one, as the store's log does.
type emptiedLog struct {
	*memLog
	epoch int32
}

func (l emptiedLog) LastEpoch() int32 { return l.epoch }

// There was an unclean election in epoch 3. The follower has since deleted all of its records, up to offset 5.
func checkLeaderYieldsToAnEmptyFollower() error {
	for lastEpoch, want := range map[int32]Rollback{2: NoRollback, 6: LeaderRolledBack} {
		start := func(self event.NodeID, l Log, hw int64) *Replica {
			r := New(Config{Self: self, Lag: 2 * event.Second, DetectsRollback: true}, l, hw)
			r.SetUnconfirmed()
			r.Assign(0, event.Assignment{
				Leader: 1, LeaderEpoch: 9, UncleanEpoch: 3, LeaderBrokerEpoch: 1,
				Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1, 2},
				Limits: event.TopicLimits{MinInsyncReplicas: 2},
			}, int64(self))
			return r
		}
		leader := start(1, logOf(6, 6), 2)
		fetchOnce(leader, start(2, emptiedLog{&memLog{start: 5, flushed: 5}, lastEpoch}, 5))
		if got := leader.RollbackOf(2); got != want {
			return fmt.Errorf("empty follower of epoch %d: got result %d, want %d", lastEpoch, got, want)
		}
	}
	return nil
}

// The leader has deleted its first record. A follower outside the ISR still has it, and one that the leader lacks.
func checkLateFollowerTrimsAndLeads() error {
	logFrom1 := func(epochs ...int32) *memLog {
		l := logOf(epochs...)
		l.start = 1
		l.flush(1)
		return l
	}
	isr := []event.NodeID{1, 3}
	leader := restarted(1, logFrom1(1), 2, isr, nil)
	fetchOnce(leader, restarted(3, logFrom1(1), 2, isr, nil))
	resp := fetchOnce(leader, restarted(2, logOf(1, 1, 1), 2, isr, nil))
	if resp.Code != event.CodeOffsetNotAvailable || resp.LogStart != 1 || leader.IsComparing() {
		return fmt.Errorf("got %+v and comparing %t, want the follower to keep its records, and the leader to serve",
			resp, leader.IsComparing())
	}
	fetchOnce(leader, restarted(2, logFrom1(1, 1), 2, isr, nil))
	if got := leader.RollbackOf(2); got != LeaderMayBeBehind {
		return fmt.Errorf("got result %d after the follower's deletion, want the leader to yield", got)
	}
	return nil
}

// The leader has two records of epoch 1. The follower has records of epoch 3, and has deleted all before them.
func checkLeaderYieldsToATrimmedFollower() error {
	for name, c := range map[string]struct {
		start, leaderHW int64
		elr             event.NodeID
		want            Rollback
	}{
		"member that continues the log":        {2, 2, 2, LeaderMayBeBehind},
		"outsider that continues the log":      {2, 2, 3, LeaderMayBeBehind},
		"member that has replaced the tail":    {1, 1, 2, LeaderMayBeBehind},
		"outsider that lacks the tail":         {1, 1, 3, NoRollback},
		"member that lacks a committed record": {1, 2, 2, NoRollback},
	} {
		isr, elr := []event.NodeID{1}, []event.NodeID{c.elr}
		trimmed := logOf(3, 3)
		trimmed.start = c.start
		trimmed.flush(c.start)
		leader := restarted(1, logOf(1, 1), c.leaderHW, isr, elr)
		fetchOnce(leader, restarted(2, trimmed, c.start, isr, elr))
		if got := leader.RollbackOf(2); got != c.want {
			return fmt.Errorf("%s: got result %d, want %d", name, got, c.want)
		}
	}
	return nil
}

func TestRollback_LeaderWaitsForEveryElectableReplica(t *testing.T) {
	isr := []event.NodeID{1, 2, 3}
	leader := restarted(1, logOf(1), 0, isr, nil)
	fetchOnce(leader, restarted(2, logOf(1), 0, isr, nil))
	if !leader.IsComparing() || leader.ExpireComparison(MaxComparisonTime-1) {
		t.Fatal("the leader serves before it has heard from node 3")
	}
	fetchOnce(leader, restarted(3, logOf(1), 0, isr, nil))
	if leader.IsComparing() || leader.IsUnconfirmed() || leader.HighWatermark() != 1 {
		t.Errorf("comparing=%t, unconfirmed=%t, high watermark %d, want false, false and 1",
			leader.IsComparing(), leader.IsUnconfirmed(), leader.HighWatermark())
	}
}

// A controller that does not elect the successor must not keep the partition unavailable.
func TestRollback_LeaderStopsYielding(t *testing.T) {
	isr := []event.NodeID{1, 2}
	leader, follower := restarted(1, logOf(1), 0, isr, nil), restarted(2, logOf(1, 1), 0, isr, nil)
	for range maxYieldAttempts {
		fetchOnce(leader, follower)
		if p, _ := leader.ProposeISRChange(0); p.Successor == nil {
			t.Fatalf("the leader proposes %+v, want a successor", p)
		}
		a := *leader.Assignment()
		a.PartitionEpoch++
		leader.Assign(0, a, 1)
	}
	if resp := fetchOnce(leader, follower); !resp.Diverging || leader.IsComparing() {
		t.Errorf("response %+v, comparing=%t, want a divergence from a leader that serves", resp, leader.IsComparing())
	}
}

func TestRollback_IncompleteFollowerIsNotElectable(t *testing.T) {
	if err := checkIncompleteFollowerLeaves(); err != nil {
		t.Error(err)
	}
}

func checkIncompleteFollowerLeaves() error {
	for _, sets := range [][2][]event.NodeID{{{1, 2}, nil}, {{1}, {2}}} {
		leader := restarted(1, logOf(1, 1), 2, sets[0], sets[1])
		fetchOnce(leader, restarted(2, logOf(1), 1, sets[0], sets[1]))
		p, due := leader.ProposeISRChange(0)
		if !due || len(p.ISR) != 1 || !slices.Equal(p.Incomplete, []event.NodeID{2}) {
			return fmt.Errorf("with ISR %v and ELR %v, the leader proposes %+v, want it without node 2",
				sets[0], sets[1], p)
		}
	}
	return nil
}

// The other two replicas have confirmed each other, as after the restore of one while the third was down.
func TestRollback_ConfirmedLeaderYieldsOnlyToALateReplica(t *testing.T) {
	for _, isLate := range []bool{true, false} {
		isr := []event.NodeID{1, 3}
		leader := restarted(1, logOf(1), 1, isr, nil)
		fetchOnce(leader, restarted(3, logOf(1), 1, isr, nil))
		follower := restarted(2, logOf(1, 1), 1, isr, nil)
		if !isLate {
			follower.UpdateHighWatermark(1)
		}
		fetchOnce(leader, follower)
		if yields := leader.RollbackOf(2) == LeaderMayBeBehind; leader.IsUnconfirmed() || yields != isLate {
			t.Errorf("late %t: got yielding %t and unconfirmed %t", isLate, yields, leader.IsUnconfirmed())
		}
	}
}

func TestRollback_ReadmissionConfirmsAnIdleFollower(t *testing.T) {
	r := restarted(2, logOf(1), 1, []event.NodeID{1}, []event.NodeID{2})
	a := *r.Assignment()
	a.PartitionEpoch, a.ISR, a.ELR = a.PartitionEpoch+1, []event.NodeID{1, 2}, nil
	r.Assign(0, a, 2)
	a.PartitionEpoch, a.LeaderEpoch, a.Leader, a.LeaderBrokerEpoch = a.PartitionEpoch+1, a.LeaderEpoch+1, 2, 2
	a.ISR, a.ELR = []event.NodeID{2}, []event.NodeID{1}
	r.Assign(0, a, 2)
	if r.Role() != Leader || r.IsComparing() {
		t.Errorf("got role %s and comparing %t, want a leader that serves at once", r.Role(), r.IsComparing())
	}
}

// A leader that has crashed returns with records that were never committed. Its successor was in sync all the time.
func TestRollback_AFormerLeaderIsNotLate(t *testing.T) {
	leader := New(Config{Self: 1, Lag: 2 * event.Second, DetectsRollback: true}, logOf(8), 1)
	a := event.Assignment{
		Leader: 2, LeaderEpoch: 8, LeaderBrokerEpoch: 2, Replicas: []event.NodeID{1, 2, 3},
		ISR: []event.NodeID{1, 2, 3}, Limits: event.TopicLimits{MinInsyncReplicas: 2},
	}
	leader.Assign(0, a, 1)
	a.Leader, a.LeaderEpoch, a.LeaderBrokerEpoch, a.PartitionEpoch, a.ISR = 1, 9, 1, 1, []event.NodeID{1, 3}
	leader.Assign(0, a, 1)
	if resp := fetchOnce(leader, restarted(2, logOf(8, 8), 1, a.ISR, nil)); !resp.Diverging {
		t.Errorf("got %+v, want a divergence", resp)
	}
}
