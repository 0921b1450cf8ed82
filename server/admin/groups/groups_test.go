package groups_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/internal/embedded"
)

func TestTotal_IsUnknownIfAPartIs(t *testing.T) {
	lag := func(offsets int64, seconds *float64) groups.Partition {
		return groups.Partition{Committed: new(int64), Lag: groups.Lag{Offsets: &offsets, Seconds: seconds}}
	}
	for i, c := range []struct {
		partitions []groups.Partition
		want       groups.Lag
	}{
		{[]groups.Partition{{}}, groups.Lag{}},
		{[]groups.Partition{lag(1, new(7.0)), lag(2, new(5.0)), {}}, lag(3, new(7.0)).Lag},
		{[]groups.Partition{lag(1, new(7.0)), lag(2, nil)}, lag(3, nil).Lag},
	} {
		if !reflect.DeepEqual(groups.Total(c.partitions), c.want) {
			t.Errorf("case %d has the wrong total", i)
		}
	}
}

func TestResetDescribeListAndDelete(t *testing.T) {
	b := embedded.Start(t, embedded.Config(t, nil))
	ctx, cl, now := embedded.Context(t), embedded.Client(t, b), time.Now()
	_, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, "t")
	embedded.Must(t, err)
	for age := 5 * time.Hour; age > 0; age -= time.Hour { // A lag of n offsets is thus one of n hours.
		embedded.Must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Timestamp: now.Add(-age)}).FirstErr())
	}
	for i, c := range []struct {
		options groups.ResetOptions
		lag     int64
	}{
		{groups.ResetOptions{To: groups.Target{Offset: 1}, Topics: kadm.TopicsSet{"t": nil}}, 4},
		{groups.ResetOptions{To: groups.Target{Offset: groups.End}, DryRun: true}, 4},
		{groups.ResetOptions{To: groups.Target{Offset: groups.End}}, 0},
		{groups.ResetOptions{To: groups.Target{Offset: -2}}, 2},
		{groups.ResetOptions{To: groups.Target{Offset: -9}}, 5},
		{groups.ResetOptions{To: groups.Target{Time: new(now.Add(-3 * time.Hour))}}, 3},
		{groups.ResetOptions{To: groups.Target{Time: &now}}, 0},
	} {
		embedded.Must(t, groups.Reset(ctx, cl, []string{"idle"}, c.options)[0].Err)
		d := groups.Describe(ctx, cl, []string{"idle"})[0]
		embedded.Must(t, d.Err)
		offset, hours := *d.Partitions[0].Committed, int64(*d.Seconds/3600)
		if offset != 5-c.lag || *d.Offsets != c.lag || hours != c.lag {
			t.Errorf("reset %d: offset %d, lag %d and %d hours; want lag %d", i, offset, *d.Offsets, hours, c.lag)
		}
	}

	embedded.Must(t, embedded.Client(t, b, kgo.ConsumerGroup("active"), kgo.ConsumeTopics("t")).PollFetches(ctx).Err())
	wantListed := func(expression string, want ...string) {
		t.Helper()
		pattern, err := groups.ParsePattern(expression)
		embedded.Must(t, err)
		list, err := groups.List(ctx, cl, pattern)
		if got := groups.Names(list); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s lists %v with error %v, want %v", expression, got, err, want)
		}
	}
	wantListed("act|id|idle", "idle")
	names := []string{"active", "idle", "missing"}
	reset, planned := groups.Reset(ctx, cl, names, groups.ResetOptions{}), groups.Delete(ctx, cl, names, true)
	wantListed(".*", "active", "idle")
	deleted := groups.Delete(ctx, cl, names, false)
	wantListed(".*", "active")
	for i, want := range []error{groups.ErrActive, nil, groups.ErrNotFound} {
		got := []error{reset[i].Err, planned[i].Err, deleted[i].Err}
		if slices.ContainsFunc(got, func(err error) bool { return !errors.Is(err, want) }) {
			t.Errorf("%s: reset, dry run and deletion returned %v, want %v", names[i], got, want)
		}
	}
}
