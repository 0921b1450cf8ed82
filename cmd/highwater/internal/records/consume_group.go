package records

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

const (
	// sessionTimeout is short, so that a killed run delays the next one by less than the default --timeout.
	sessionTimeout = 10 * time.Second
	// leaveTimeout limits the last commit and the leave request after an interrupt.
	leaveTimeout = 5 * time.Second
	// assignmentCheckInterval limits a poll, which does not return when the assignment changes.
	assignmentCheckInterval = 100 * time.Millisecond
)

// member is a consumer that gets its partitions from a group. It commits only records that it has written out.
type member struct {
	*consumer

	mu     sync.Mutex // guards the fields below and consumer.next against the client's callbacks
	joined bool
	// committed has the offset of each assigned partition: unfetched at first, and -1 if the group has none.
	committed map[int32]int64
}

const unfetched = -2

func (c *consumer) readAsMember(ctx context.Context, out *bufio.Writer) error {
	signal.Ignore(syscall.SIGPIPE) // A member whose output is closed must still leave its group.
	connected, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	defer disconnect()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(leaveTimeout, disconnect) })()
	m := &member{consumer: c, committed: map[int32]int64{}}
	cl, err := c.Open(connected, append(c.fetchOptions(), kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.topic),
		// These include a default assignor of each common client.
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.SessionTimeout(sessionTimeout), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(m.assigned), kgo.OnPartitionsRevoked(m.revoked), kgo.OnPartitionsLost(m.revoked),
		kgo.AdjustFetchOffsetsFn(m.position))...)
	if err != nil {
		return err
	}
	defer func() {
		defer time.AfterFunc(leaveTimeout, disconnect).Stop()
		cl.CloseAllowingRebalance()
	}()
	for progress := time.Now(); ctx.Err() == nil; cl.AllowRebalance() {
		poll, cancel := context.WithTimeout(ctx, assignmentCheckInterval)
		fetches := cl.PollFetches(poll)
		cancel()
		for _, f := range fetches.Errors() {
			if !errors.Is(f.Err, poll.Err()) && !recovers(f.Err) {
				return c.ExplainTopic(fmt.Errorf("group %q: %w", c.group, f.Err), c.topic)
			}
		}
		if done, err := m.process(connected, cl, fetches, out); done || err != nil {
			return err
		}
		if !fetches.Empty() {
			progress = time.Now()
		} else if !c.follow && time.Since(progress) > c.Timeout {
			return cli.WithCode(cli.ExitTimeout, "group %q: no assignment or records within %s: %d record(s) printed\n"+
				"An open transaction may hold the group's offsets: see highwater txn list --state Ongoing",
				c.group, c.Timeout, c.printed)
		}
	}
	return nil
}

// recovers reports whether err can end without the user's help, after a rebalance or a change of coordinator.
func recovers(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		_, network := errors.AsType[interface {
			error
			Timeout() bool
		}](err)
		return network || kgo.IsRetryableBrokerErr(err)
	}
	switch code {
	case kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.NotCoordinator,
		kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.RequestTimedOut:
		return true
	}
	return false
}

func (m *member) assigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joined = true
	for _, p := range added[m.topic] {
		m.committed[p] = unfetched
	}
}

func (m *member) revoked(_ context.Context, _ *kgo.Client, removed map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joined = false
	for _, p := range removed[m.topic] {
		delete(m.committed, p)
	}
}

// position starts each new partition at its committed offset, or else at the one that --from selected.
func (m *member) position(
	_ context.Context, offsets map[string]map[int32]kgo.Offset,
) (map[string]map[int32]kgo.Offset, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p, o := range offsets[m.topic] {
		at := max(o.EpochOffset().Offset, -1)
		m.committed[p] = at
		if at >= 0 {
			m.next[p] = max(at, m.start[p])
		}
		if m.next[p] != at {
			offsets[m.topic][p] = kgo.NewOffset().At(m.next[p])
		}
	}
	return offsets, nil
}

// process prints records, commits the new positions, and reports whether the run is complete.
func (m *member) process(ctx context.Context, cl *kgo.Client, fetches kgo.Fetches, out *bufio.Writer) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	limited, err := m.write(fetches, out)
	if err != nil {
		return false, err
	}
	done := m.joined && !m.follow
	var last []*kgo.Record
	for p, committed := range m.committed {
		if committed != unfetched && fetches.Empty() {
			m.skipAborted(ctx, cl, p)
			m.explainWait(ctx, cl, p)
		}
		done = done && committed != unfetched && m.next[p] >= m.end[p]
		if committed != unfetched && committed != m.next[p] {
			last = append(last, &kgo.Record{Topic: m.topic, Partition: p, Offset: m.next[p] - 1, LeaderEpoch: -1})
		}
	}
	done = done || limited
	if len(last) == 0 {
		return done, nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	switch err := cl.CommitRecords(ctx, last...); {
	case err == nil:
		for _, r := range last {
			m.committed[r.Partition] = r.Offset + 1
		}
	case done || !recovers(err):
		return false, m.Explain(fmt.Errorf("group %q: commit failed, so records may be read again: %w", m.group, err))
	}
	return done, nil
}
