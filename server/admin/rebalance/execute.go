package rebalance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/retry"
)

// Executor runs plans. Only one may run on a cluster at a time.
type Executor struct {
	Client admin.Client
	// Throttle is the bytes per second that each broker may send, and receive, for the moves. 0 is unlimited.
	Throttle int64
	// MaxMoves is how many replicas one broker copies at a time; at least 1.
	MaxMoves int
	// Timeout limits each request, and for how long errors are retried. It does not limit the moves.
	Timeout time.Duration
	// Report is called after every poll of the cluster.
	Report func(Progress)
}

// Progress describes a run.
type Progress struct {
	Moves  int                  // completed
	Bytes  int64                // planned for those moves
	Moving []admin.Reassignment // in progress, including those that the plan does not list
}

const (
	pollInterval = 250 * time.Millisecond
	maxBatch     = 1000            // moves started, or in progress, at a time
	maxLag       = 5 * time.Second // of a broker's metadata, after which a difference from the plan is believed
)

var errStale = errors.New("the move was canceled, or the plan is out of date. Make a new plan")

// run is the state of Executor.Run.
type run struct {
	*Executor
	Progress
	pending []Move
	started map[partitionID]bool
}

// Run performs the moves that are not done yet, and waits until no reassignment is in progress. It then removes the
// throttles and elects the preferred leaders. If it fails or ctx ends, the moves in progress continue, still throttled.
func (e *Executor) Run(ctx context.Context, plan *Plan) error {
	r := &run{Executor: e, pending: slices.Clone(plan.Moves), started: map[partitionID]bool{}}
	if err := e.retry(ctx, r.prepare); err != nil {
		return err
	}
	for len(r.pending)+len(r.Moving) > 0 {
		if err := e.retry(ctx, r.step); err != nil {
			return err
		}
		e.Report(r.Progress)
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	if err := e.retry(ctx, func(ctx context.Context) error { return removeThrottles(ctx, e.Client) }); err != nil {
		return err
	}
	return e.retry(ctx, func(ctx context.Context) error {
		results, err := admin.ElectLeaders(ctx, e.Client, e.Timeout, nil, -1)
		return errors.Join(err, admin.ResultsError(results, "are not led by their preferred replica"))
	})
}

// Cancel cancels every reassignment in progress, removes the throttles and returns how many it canceled.
func Cancel(ctx context.Context, cl admin.Client, timeout time.Duration) (int, error) {
	targets, err := admin.PlanCancel(ctx, cl, nil)
	if err != nil {
		return 0, err
	}
	if _, err := admin.Reassign(ctx, cl, timeout, targets); err != nil {
		return 0, err
	}
	left, err := admin.ListReassignments(ctx, cl) // a result is also an error if the move has just completed
	if err == nil && len(left) > 0 {
		err = fmt.Errorf("%d reassignment(s) are still in progress\nFor the reason, run: highwater cluster reassign "+
			"--cancel", len(left))
	}
	if err != nil {
		return 0, err
	}
	return len(targets), removeThrottles(ctx, cl)
}

// retry calls attempt until it succeeds or has failed for the timeout. That outlasts a controller failover, and a
// broker whose metadata is behind.
func (e *Executor) retry(ctx context.Context, attempt func(context.Context) error) error {
	begun := process.Now(ctx)
	err := retry.Do(ctx, retry.Every(pollInterval), func() (bool, error) {
		limited, cancel := process.WithTimeout(ctx, e.Timeout)
		defer cancel()
		err := attempt(limited)
		took := process.Since(ctx, begun)
		final := err == nil || took > e.Timeout || took > maxLag && errors.Is(err, errStale)
		return !final, err
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// prepare checks the whole plan against the cluster, and applies the rate to the moves of an earlier run too.
func (r *run) prepare(ctx context.Context) error {
	if _, err := r.refresh(ctx, r.pending); err != nil || len(r.pending)+len(r.Moving) == 0 {
		return err
	}
	topics := map[string]bool{}
	for _, m := range r.Moving {
		topics[m.Topic] = true
	}
	if err := setThrottledReplicas(ctx, r.Client, slices.Sorted(maps.Keys(topics)), r.Moving); err != nil {
		return err
	}
	return setRates(ctx, r.Client, r.Throttle)
}

// step notes the moves that have completed, and starts others in their place.
func (r *run) step(ctx context.Context) error {
	watched := slices.DeleteFunc(slices.Clone(r.pending), func(m Move) bool { return !r.started[idOf(&m.Assignment)] })
	if _, err := r.refresh(ctx, watched); err != nil {
		return err
	}
	next := r.choose()
	if len(next) == 0 {
		return nil
	}
	current, err := r.refresh(ctx, next)
	if err != nil {
		return err
	}
	var targets []admin.Assignment
	moving, topics := slices.Clone(r.Moving), map[string]bool{}
	for _, m := range next {
		from, waits := current[idOf(&m.Assignment)]
		if !waits {
			continue
		}
		targets = append(targets, m.Assignment)
		if adding := admin.Except(m.Replicas, from); len(adding) > 0 && r.Throttle > 0 {
			m.Replicas, topics[m.Topic] = slices.Concat(from, adding), true
			moving = append(moving, admin.Reassignment{Assignment: m.Assignment, Adding: adding})
		}
	}
	if err := setThrottledReplicas(ctx, r.Client, slices.Sorted(maps.Keys(topics)), moving); err != nil {
		return err
	}
	results, err := admin.Reassign(ctx, r.Client, r.Timeout, targets)
	for _, v := range results {
		r.started[partitionID{v.Topic, v.Partition}] = v.Error == ""
	}
	return errors.Join(err, admin.ResultsError(results, "could not be reassigned"))
}

// choose returns the pending moves that can start without exceeding a limit.
func (r *run) choose() (next []Move) {
	copying := map[int32]int{}
	for _, m := range r.Moving {
		for _, node := range m.Adding {
			copying[node]++
		}
	}
	for _, m := range r.pending {
		if len(next)+len(r.Moving) >= maxBatch {
			break
		}
		adding := admin.Except(m.Replicas, m.From)
		if r.started[idOf(&m.Assignment)] ||
			slices.ContainsFunc(adding, func(node int32) bool { return copying[node] >= r.MaxMoves }) {
			continue
		}
		for _, node := range adding {
			copying[node]++
		}
		next = append(next, m)
	}
	return next
}

// refresh updates Moving, and removes those of moves from pending that are done or whose topic was deleted. It returns
// the current replicas of those that can start, and fails if a partition is not where the plan expects it.
func (r *run) refresh(ctx context.Context, moves []Move) (map[partitionID][]int32, error) {
	var err error
	r.Moving, err = admin.ListReassignments(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	targets := map[partitionID][]int32{}
	for _, m := range r.Moving {
		targets[idOf(&m.Assignment)] = admin.Except(m.Replicas, m.Removing)
	}
	replicas, err := readReplicas(ctx, r.Client, moves)
	if err != nil {
		return nil, err
	}
	startable, done := map[partitionID][]int32{}, map[partitionID]bool{}
	for _, m := range moves {
		id := idOf(&m.Assignment)
		now, exists := replicas[id]
		switch target, moving := targets[id]; {
		case moving && slices.Equal(target, m.Replicas):
			r.started[id] = true
		case moving && (m.From == nil || slices.Equal(target, m.From)): // waits for a move of an earlier plan
		case !exists && m.From == nil:
			return nil, fmt.Errorf("partition %s does not exist: %w", &m, errStale)
		case !exists || !moving && slices.Equal(now, m.Replicas):
			done[id] = true
		case !moving && !r.started[id] && (m.From == nil || slices.Equal(now, m.From)):
			startable[id] = now
		default:
			return nil, fmt.Errorf("partition %s has replicas %v, and is not moving to %v: %w", &m, now, m.Replicas,
				errStale)
		}
	}
	r.pending = slices.DeleteFunc(r.pending, func(m Move) bool {
		if done[idOf(&m.Assignment)] {
			r.Moves, r.Bytes = r.Moves+1, r.Bytes+m.Bytes
		}
		return done[idOf(&m.Assignment)]
	})
	return startable, nil
}

// readReplicas returns the replicas of all partitions of the topics in moves that exist.
func readReplicas(ctx context.Context, cl admin.Client, moves []Move) (map[partitionID][]int32, error) {
	req, seen, replicas := kmsg.NewPtrMetadataRequest(), map[string]bool{}, map[partitionID][]int32{}
	for _, m := range moves {
		if !seen[m.Topic] {
			seen[m.Topic], req.Topics = true, append(req.Topics, kmsg.MetadataRequestTopic{Topic: &m.Topic})
		}
	}
	if len(moves) == 0 {
		return replicas, nil
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("read the assignments: %w", err)
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, fmt.Errorf("read the assignments of topic %s: %w", *t.Topic, err)
		}
		for _, p := range t.Partitions {
			replicas[partitionID{*t.Topic, p.Partition}] = p.Replicas
		}
	}
	return replicas, nil
}
