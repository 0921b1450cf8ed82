package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/retry"
)

// metadataLag is for how long a difference from a goal may be due to a broker whose metadata is behind.
const metadataLag = 3 * time.Second

// CheckDrained returns an error if one of the brokers has a replica of a topic that is not deleted.
func CheckDrained(ctx context.Context, cl Client, brokers []int32) error {
	left, err := findOffGoal(ctx, cl, func(a *Assignment) bool {
		return slices.ContainsFunc(a.Replicas, func(node int32) bool { return slices.Contains(brokers, node) })
	})
	if len(left) > 0 {
		return fmt.Errorf("brokers %v still have replicas of %d partition(s): %s\nMove them with a new plan, or "+
			"with: highwater cluster drain", brokers, len(left), summarize(left))
	}
	return err
}

// CheckReassigned returns an error if a partition that still exists has other replicas than its target. It ignores
// cancellations, which have no replicas.
func CheckReassigned(ctx context.Context, cl Client, targets []Assignment) error {
	wanted := map[string][]int32{}
	for _, a := range targets {
		wanted[a.String()] = a.Replicas
	}
	others, err := findOffGoal(ctx, cl, func(a *Assignment) bool {
		want := wanted[a.String()]
		return len(want) > 0 && !slices.Equal(a.Replicas, want)
	})
	if len(others) > 0 {
		return fmt.Errorf("the moves of %d partition(s) were canceled or redirected: %s\nRepeat the command to "+
			"start them again", len(others), summarize(others))
	}
	return err
}

// findOffGoal returns the partitions for which misses is still true after metadataLag.
func findOffGoal(ctx context.Context, cl Client, misses func(*Assignment) bool) (names []string, _ error) {
	begun := process.Now(ctx)
	err := retry.Do(ctx, retry.Every(250*time.Millisecond), func() (bool, error) {
		all, err := ListReplicas(ctx, cl)
		names = nil
		for i := range all {
			if misses(&all[i]) {
				names = append(names, all[i].String())
			}
		}
		return len(names) > 0 && process.Since(ctx, begun) < metadataLag, err
	})
	return names, err
}
