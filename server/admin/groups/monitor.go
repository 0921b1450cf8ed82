package groups

import (
	"context"
	"maps"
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

// Measure measures groups in the order of their names, until it reaches a limit. It leaves out names that are unfit
// for metric labels. It fails only if it cannot list the groups.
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
	types := map[string]string{}
	for _, g := range listed.Groups {
		if len(g.Group) <= maxMonitoredName && utf8.ValidString(g.Group) {
			types[g.Group] = g.GroupType
		}
	}
	described, times := m.fetchWithinLimits(ctx, cl, types), newTimestamps(m.known, maxMonitorRead)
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
	types := map[string]string{}
	for _, l := range list {
		if len(l.Group) <= maxMonitoredName {
			types[l.Group] = l.Type
		}
	}
	described := m.fetchWithinLimits(ctx, cl, types)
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

// fetchWithinLimits returns the offsets of as many leading groups as fit. types has the type of each group.
func (m *Monitor) fetchWithinLimits(
	ctx context.Context, cl *kgo.Client, types map[string]string,
) (described []Description) {
	series, offsets := 0, 0
	for names := range slices.Chunk(slices.Sorted(maps.Keys(types)), monitorGroupsAtOnce) {
		next := make([]Description, len(names))
		for i, name := range names {
			next[i].Group, next[i].Type = name, types[name]
		}
		fetchOffsets(ctx, cl, next)
		for _, d := range next {
			series, offsets = series+len(byTopic(d.Partitions)), offsets+max(len(d.Partitions), 1)
			if series > m.MaxSeries || offsets > maxMonitoredOffsets {
				return described
			}
			described = append(described, d)
		}
	}
	return described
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
