package highwatertest

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/timeline"
)

// maxTracks bounds the rows of the chart for clients, and separately those for faults. The table has the others too.
const maxTracks = 12

var pageKinds = map[EntryKind]timeline.Kind{
	EntryFault: timeline.KindFault, EntryProcess: timeline.KindCluster, EntryElection: timeline.KindChange,
	EntryRebalance: timeline.KindChange, EntryProduce: timeline.KindRecord, EntryCommit: timeline.KindRecord,
	EntryAbort: timeline.KindRecord,
}

// WriteHTML writes the timeline as one page that uses no scripts and loads nothing else. It has a column for each
// broker, and a chart of the last 12 faults, of 12 clients, and of the replicas of one partition. That is a partition
// of the last failure if there is one.
func (t *Timeline) WriteHTML(w io.Writer) error { return t.page().WriteHTML(w) }

func (t *Timeline) page() *timeline.Timeline {
	failure, priorities := t.failure(), t.priorities()
	page := &timeline.Timeline{
		Profile: "application", Brokers: t.brokers, Operations: len(t.Entries), Faults: t.faults,
		Partition: t.chartedPartition(&failure),
	}
	if failure.Kind != "" {
		page.Checker = &timeline.Checker{Name: "test", Property: "The test's assertions hold."}
		page.Verdict = failure.Text
	}
	states, clients := t.statesOf(page.Partition), slices.Clone(t.clientTracks)
	for i, e := range t.Entries {
		n := 0
		for n < len(states) && states[n].Time < max(1, event.Time(e.At)) {
			n++
		}
		page.Entries = append(page.Entries, mergeProgress(states[:n])...)
		states = states[n:]
		for k := range clients {
			if c := &clients[k]; c.Name == e.Client || e.victim != "" && matchesClient(e.victim, c.Name) {
				c.Events = append(c.Events, uint64(len(page.Entries)))
			}
		}
		page.Entries = append(page.Entries, timeline.Entry{
			Time: event.Time(e.At), Broker: e.Broker, Kind: cmp.Or(pageKinds[e.Kind], timeline.KindClient),
			Text: strings.TrimSpace(e.Client + " " + e.label()), Involved: e.concerns(&failure),
			Priority: priorities[i],
		})
	}
	page.Entries = append(page.Entries, mergeProgress(states)...)
	page.Tracks = slices.Concat(t.faultTracks, clients)
	later := make([]int, t.brokers) // A long page keeps the last states of each replica, and all its changes.
	for i := range slices.Backward(page.Entries) {
		e := &page.Entries[i]
		e.Event = uint64(i)
		if e.Kind == timeline.KindProgress {
			e.Priority = later[e.Broker] * t.brokers
			later[e.Broker]++
		}
	}
	return page
}

// chartedPartition prefers a partition of the failure's output that was truncated, then that of the failure's first
// record, and then the first that a client used.
func (t *Timeline) chartedPartition(failure *Entry) string {
	for _, e := range t.Entries {
		if e.truncation && e.spans[0].topic == failure.output {
			return e.spans[0].partition.String()
		}
	}
	if len(failure.spans) > 0 && !metadata.IsCoordinatorTopic(failure.spans[0].topic) {
		return failure.spans[0].partition.String()
	}
	for _, e := range t.Entries {
		if e.Kind == EntryProduce && len(e.spans) > 0 {
			return e.spans[0].partition.String()
		}
	}
	if len(t.states) > 0 {
		return t.states[0].Partition
	}
	return ""
}

// statesOf returns the states of the replicas of a partition, and the stops and starts of brokers.
func (t *Timeline) statesOf(name string) []timeline.Entry {
	return slices.DeleteFunc(slices.Clone(t.states), func(e timeline.Entry) bool {
		return e.Partition != name && e.Partition != ""
	})
}

// mergeProgress returns states without the progress that further progress of the same replica follows. It keeps the
// appends of a leader, without which its followers would seem to be ahead of it.
func mergeProgress(states []timeline.Entry) (merged []timeline.Entry) {
	next := map[int]timeline.Kind{} // by broker
	for _, e := range slices.Backward(states) {
		if e.Kind != timeline.KindProgress || next[e.Broker] != timeline.KindProgress || e.Text == leaderAppends {
			merged = append(merged, e)
		}
		next[e.Broker] = e.Kind
	}
	slices.Reverse(merged)
	return merged
}

// clientTracks returns a track for each instance, and then for each other client.
func (c *Cluster) clientTracks() (tracks []timeline.Track) {
	for _, i := range c.instances[:min(len(c.instances), maxTracks)] {
		tracks = append(tracks, timeline.Track{Name: i.name, Periods: i.periods.list()})
	}
	for _, name := range c.network.clients {
		known := slices.ContainsFunc(tracks, func(t timeline.Track) bool { return t.Name == name })
		if !known && name != "" && len(tracks) < maxTracks {
			tracks = append(tracks, timeline.Track{Name: name})
		}
	}
	return tracks
}

// faultTracks returns a track for each of the faults that fired last.
func (c *Cluster) faultTracks() (tracks []timeline.Track) {
	for _, j := range c.faults.all {
		p := timeline.Period{From: j.firedAt - c.origin, To: event.Never, Kind: timeline.KindFault}
		if j.state == Ended {
			p.To = max(j.firedAt, j.endedAt) - c.origin
		} else if j.state != Fired {
			continue
		}
		f := j.Fault
		f.optional, f.generated = false, false
		tracks = append(tracks, timeline.Track{Name: "fault", Caption: f.String(), Periods: []timeline.Period{p}})
	}
	slices.SortStableFunc(tracks, func(a, b timeline.Track) int {
		return cmp.Compare(a.Periods[0].From, b.Periods[0].From)
	})
	return tracks[max(0, len(tracks)-maxTracks):]
}
