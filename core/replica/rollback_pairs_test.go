package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// deletingLog is a flushed log that remembers its deleted records for the test. Like the store's log, it tells the
// replica of no epoch that they had, except for the last one if it is empty.
type deletingLog struct {
	epochs    []int32 // of each record from offset 0 on
	start, hw int64
}

func (l *deletingLog) Start() int64   { return l.start }
func (l *deletingLog) End() int64     { return int64(len(l.epochs)) }
func (l *deletingLog) Flushed() int64 { return l.End() }

func (l *deletingLog) LastEpoch() int32 {
	epoch, _ := l.EndOffsetFor(9)
	return epoch
}

func (l *deletingLog) EndOffsetFor(epoch int32) (int32, int64) {
	for end := l.End(); end > 0 && (end > l.start || end == l.End()); end-- {
		if e := l.epochs[end-1]; e <= epoch {
			return e, end
		}
	}
	return -1, -1
}

// allLogs returns every log of up to four records and epochs, with every log start and high watermark.
func allLogs() (logs []deletingLog) {
	var extend func(epochs []int32, from int32)
	extend = func(epochs []int32, from int32) {
		for hw := range int64(len(epochs)) + 1 {
			for start := range hw + 1 {
				logs = append(logs, deletingLog{epochs: epochs, start: start, hw: hw})
			}
		}
		for e := from; e <= 4 && len(epochs) < 4; e++ {
			extend(append(slices.Clone(epochs), e), e)
		}
	}
	extend(nil, 1)
	return logs
}

// sharedRecords returns the length of the common prefix of a and b. ok is false if they cannot be replicas of one
// partition: an epoch has one leader and thus one history, and committed records never differ.
func sharedRecords(a, b *deletingLog) (n int64, ok bool) {
	for n < min(a.End(), b.End()) && a.epochs[n] == b.epochs[n] {
		n++
	}
	inRestOfB := func(e int32) bool { return slices.Contains(b.epochs[n:], e) }
	return n, n >= min(a.hw, b.hw) && !slices.ContainsFunc(a.epochs[n:], inRestOfB)
}

func TestRollback_EveryLateFollower(t *testing.T) {
	if err := checkEveryLateFollower(); err != nil {
		t.Error(err)
	}
}

func TestRollback_EveryDeletion(t *testing.T) {
	if err := checkEveryDeletion(); err != nil {
		t.Error(err)
	}
}

func TestRollback_EveryPairOfMembers(t *testing.T) {
	if err := checkEveryPairOfMembers(); err != nil {
		t.Error(err)
	}
}

func checkEveryPairOfMembers() error { return checkAllPairs(checkMembers) }
func checkEveryLateFollower() error  { return checkAllPairs(checkLateFollower) }
func checkEveryDeletion() error      { return checkAllPairs(checkDeletion) }

// checkAllPairs calls check with every leader and follower, and the number of records that they share.
func checkAllPairs(check func(leader, follower deletingLog, shared int64) error) error {
	logs := allLogs()
	for _, leader := range logs {
		for _, follower := range logs {
			shared, ok := sharedRecords(&leader, &follower)
			if !ok {
				continue
			}
			if err := check(leader, follower, shared); err != nil {
				return fmt.Errorf("leader %+v, follower %+v: %w", leader, follower, err)
			}
		}
	}
	return nil
}

// checkDeletion restarts a leader with the other member of its ISR, which has no record that the leader lacks. The one
// that serves clients afterwards must have all records of the leader, and none that either has deleted.
func checkDeletion(l, f deletingLog, shared int64) error {
	if shared < f.End() {
		return nil
	}
	isr := []event.NodeID{1, 2}
	leader := restarted(1, &l, l.hw, isr, nil)
	fetchOnce(leader, restarted(2, &f, f.hw, isr, nil))
	if leader.IsComparing() && leader.RollbackOf(2) != LeaderMayBeBehind {
		f.epochs = l.epochs
		fetchOnce(leader, restarted(2, &f, f.hw, isr, nil))
	}
	switch yields := leader.RollbackOf(2) == LeaderMayBeBehind; {
	case yields && (f.End() < l.End() || f.start <= l.start):
		return fmt.Errorf("the leader yields to the log [%d, %d)", f.start, f.End())
	case !yields && (leader.IsComparing() || l.start < f.start):
		return fmt.Errorf("the leader does not yield, and comparing is %t", leader.IsComparing())
	}
	return nil
}

// checkLateFollower lets a longer follower outside the ISR and the ELR return to a leader that has taken no write.
func checkLateFollower(l, f deletingLog, shared int64) error {
	if f.End() <= l.End() {
		return nil
	}
	yields, err := compare(l, &f, shared, 3)
	switch extends := shared == l.End(); {
	case err != nil:
		return err
	case extends && !yields:
		return fmt.Errorf("the leader does not yield to a follower that has all of its %d records, and more", shared)
	case !yields && l.hw <= shared && l.End() <= f.hw && l.LastEpoch() < f.LastEpoch():
		return fmt.Errorf("the leader does not yield to a follower that has committed offset %d", shared)
	case yields && !extends && f.hw <= shared:
		return fmt.Errorf("the leader yields to a follower that lacks offset %d, which may be committed", shared)
	case yields && f.start < l.start:
		return fmt.Errorf("the leader yields to a follower whose log starts at %d", f.start)
	}
	return nil
}

// checkMembers lets each of two electable replicas lead the other. A difference among deleted records cannot be seen,
// except in the last epoch.
func checkMembers(l, f deletingLog, shared int64) error {
	trimmed := f
	yields, err := compare(l, &trimmed, shared, 2)
	if yields && f.hw <= shared && f.LastEpoch() < l.LastEpoch() {
		return fmt.Errorf("the leader yields to records of an earlier epoch that are not known to be committed")
	}
	if err != nil || shared < max(l.start, f.start) {
		return err
	}
	isLater := shared < min(l.End(), f.End()) && f.LastEpoch() > l.LastEpoch()
	switch {
	case yields && shared < l.hw:
		return fmt.Errorf("the leader yields to a follower that lacks the committed offset %d", shared)
	case !yields && shared >= l.hw && (isLater || shared == l.End() && shared < f.End()):
		return fmt.Errorf("the leader does not yield to a follower whose offset %d may be committed", shared)
	case !yields:
		return nil
	}
	yields, err = compare(trimmed, &l, shared, 2)
	if yields {
		return fmt.Errorf("each yields to the other")
	}
	return err
}

// compare lets follower f, which is node 2, fetch until its leader has decided. Node elr is in the ELR.
func compare(l deletingLog, f *deletingLog, shared int64, elr event.NodeID) (yields bool, err error) {
	isr := []event.NodeID{1}
	leader := restarted(1, &l, l.hw, isr, []event.NodeID{elr})
	follower := restarted(2, f, f.hw, isr, []event.NodeID{elr})
	committed := max(f.hw, min(shared, l.hw))
	for range 5 {
		resp := fetchOnce(leader, follower)
		result := leader.RollbackOf(2)
		ahead := result == LeaderMayBeBehind || result == LeaderRolledBack
		switch {
		case yields && !ahead:
			return false, fmt.Errorf("the leader changes its decision")
		case yields || resp.Code != event.CodeOffsetNotAvailable:
			return yields, nil
		}
		yields = ahead
		follower.OnFetchResponse(0, resp, nil)
		f.start, f.hw = max(f.start, follower.DueLogStart()), follower.HighWatermark()
		if f.hw > committed {
			return false, fmt.Errorf("the follower takes the records below %d as committed", f.hw)
		}
	}
	return false, fmt.Errorf("the comparison does not end")
}
