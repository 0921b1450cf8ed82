package groups

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
)

// Limits of one Monitor.Measure.
const (
	maxMonitoredName    = 255 // bytes
	maxMonitoredOffsets = 100_000
	maxSkippedOffsets   = 1_000_000 // of the groups that do not fit
	maxMonitorRead      = 256 << 20 // bytes of records
	monitorGroupsAtOnce = 10        // limits the offsets fetched beyond maxMonitoredOffsets
	monitorRetryTimeout = 2 * time.Second
)

// Monitor measures the lag of the groups that one broker coordinates. It is not safe for concurrent use.
type Monitor struct {
	// Address is the address of that broker.
	Address string
	// Dial connects to Address, or to an address from a Metadata response.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MaxSeries limits the pairs of group and topic in a report.
	MaxSeries int

	known map[position]*lookup // from the last measurement, so that a stopped group causes no reads
	// wasActive tells which groups of the last measurement have had members during it or an earlier one.
	wasActive map[string]bool
}

// Report is the result of a measurement.
type Report struct {
	Series []Series
	// Incomplete counts the groups that are missing or have an unknown lag, because of a limit or an error.
	Incomplete int
}

// Series is the total lag of a group in a topic.
type Series struct {
	Group, Topic string
	Lag
}

// Measure measures the groups that fit its limits, first those with members. It leaves out names that are unfit for
// metric labels. It fails only if it cannot list the groups.
func (m *Monitor) Measure(ctx context.Context) (Report, error) {
	cl, err := m.connect(ctx)
	if err != nil {
		return Report{}, err
	}
	defer cl.Close()
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, cl.SeedBrokers()[0])
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil {
		return Report{}, err
	}
	listed.Groups = slices.DeleteFunc(listed.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
		return belongsToMirror(g.Group)
	})
	var groups []Listing
	for _, g := range listed.Groups {
		groups = append(groups, Listing{Group: g.Group, Type: g.GroupType, State: g.GroupState})
	}
	described, times := m.fetchWithinLimits(ctx, cl, groups), newTimestamps(m.known, maxMonitorRead)
	measure(ctx, cl, described, times)
	m.known = times.lookups

	report := Report{Incomplete: len(listed.Groups) - len(described)}
	for i := range described {
		d := &described[i]
		if d.Err != nil || d.Seconds == nil && len(d.Partitions) > 0 {
			report.Incomplete++
		}
		for topic, partitions := range byTopic(d.Partitions) {
			report.Series = append(report.Series, Series{d.Group, topic, Total(partitions)})
		}
	}
	return report, nil
}

// MeasureCluster is like Measure for the groups of all brokers that respond. It reads no records, so time lag is
// unknown.
func (m *Monitor) MeasureCluster(ctx context.Context) (series []Series) {
	cl, err := m.connect(ctx)
	if err != nil {
		return nil
	}
	defer cl.Close()
	list, _ := List(ctx, cl, Pattern{})
	described := m.fetchWithinLimits(ctx, cl, list)
	measure(ctx, cl, described, newTimestamps(nil, 0))
	for i := range described {
		for topic, partitions := range byTopic(described[i].Partitions) {
			series = append(series, Series{described[i].Group, topic, Total(partitions)})
		}
	}
	return series
}

func (m *Monitor) connect(ctx context.Context) (*kgo.Client, error) {
	return admin.NewClient(ctx, "highwater-lag", kgo.SeedBrokers(m.Address), kgo.Dialer(m.Dial),
		kgo.RetryTimeout(monitorRetryTimeout))
}

// The ranks order the groups by how much their lag matters.
const (
	rankActive  = iota // The group has members.
	rankStopped        // It has lost its members, so its lag is about to raise an alert.
	rankIdle
)

func (m *Monitor) rank(g Listing) int {
	switch {
	case hasMembers(g.State):
		return rankActive
	case m.wasActive[g.Group]:
		return rankStopped
	}
	return rankIdle
}

// hasMembers reports whether a group in the given state has members.
func hasMembers(state string) bool { return state != "Empty" && state != "Dead" }

// ActiveFirst moves the groups with members to the front of list, for a caller that shows only a part of it.
func ActiveFirst(list []Listing) []Listing {
	empty := slices.DeleteFunc(slices.Clone(list), func(l Listing) bool { return hasMembers(l.State) })
	return append(slices.DeleteFunc(list, func(l Listing) bool { return !hasMembers(l.State) }), empty...)
}

// fetchWithinLimits returns the offsets of the groups that fit, in the order of their rank. Within a rank, the
// largest groups are left out first. It reorders groups.
func (m *Monitor) fetchWithinLimits(ctx context.Context, cl *kgo.Client, groups []Listing) (described []Description) {
	groups = slices.DeleteFunc(groups, func(g Listing) bool {
		return len(g.Group) > maxMonitoredName || !utf8.ValidString(g.Group)
	})
	slices.SortFunc(groups, func(a, b Listing) int {
		return cmp.Or(cmp.Compare(m.rank(a), m.rank(b)), cmp.Compare(a.Group, b.Group))
	})
	var kept []fetchedGroup
	series, offsets, skippedGroups, skippedOffsets := 0, 0, 0, 0
	for chunk := range slices.Chunk(groups, monitorGroupsAtOnce) {
		if skippedGroups >= m.MaxSeries || skippedOffsets >= maxSkippedOffsets {
			break
		}
		next := make([]Description, len(chunk))
		for i, g := range chunk {
			next[i].Group, next[i].Type = g.Group, g.Type
		}
		fetchOffsets(ctx, cl, next)
		for i, d := range next {
			g := fetchedGroup{&d, m.rank(chunk[i]), len(byTopic(d.Partitions)), max(len(d.Partitions), 1)}
			if g.series > m.MaxSeries || g.offsets > maxMonitoredOffsets {
				skippedOffsets += g.offsets
				continue
			}
			kept = append(kept, g)
			series += g.series
			offsets += g.offsets
		}
		for series > m.MaxSeries || offsets > maxMonitoredOffsets {
			last := leastImportant(kept, series > m.MaxSeries)
			series -= kept[last].series
			offsets -= kept[last].offsets
			skippedGroups++
			skippedOffsets += kept[last].offsets
			kept = slices.Delete(kept, last, last+1)
		}
	}
	m.wasActive = map[string]bool{}
	for _, g := range kept {
		m.wasActive[g.Group] = g.rank != rankIdle
		described = append(described, *g.Description)
	}
	return described
}

// fetchedGroup is a group with its cost against the limits.
type fetchedGroup struct {
	*Description
	rank, series, offsets int
}

// leastImportant returns the index of the largest group of the last rank, by its series or else by its offsets.
func leastImportant(groups []fetchedGroup, bySeries bool) (last int) {
	size := func(g fetchedGroup) int {
		if bySeries {
			return g.series
		}
		return g.offsets
	}
	for i, g := range groups {
		if cmp.Or(cmp.Compare(g.rank, groups[last].rank), cmp.Compare(size(g), size(groups[last]))) >= 0 {
			last = i
		}
	}
	return last
}

// byTopic splits sorted partitions by topic.
func byTopic(partitions []Partition) map[string][]Partition {
	topics := map[string][]Partition{}
	for i := range partitions {
		topic := partitions[i].Topic
		topics[topic] = partitions[i-len(topics[topic]) : i+1]
	}
	return topics
}
