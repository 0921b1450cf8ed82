package timeline

import (
	"slices"
	"sort"
	"strings"
)

// Ranks of entries. A short timeline keeps the higher ones.
const (
	rankBackground = iota // final reads, and requests that concern no partition
	rankRoutine           // produce, fetch and the progress of replicas
	rankEarlier           // a record or a change long before the events that the verdict names
	rankMinor             // what followers and the cluster do
	rankState             // a change of leadership, or of the state that the verdict is about
	rankContext           // just before an event that the verdict names
	rankFault
	rankOffset // about an offset or key that the verdict names
	rankNamed
)

// contextEntries is the number of entries that get rankContext.
const contextEntries = 16

// prioritize sets the Priority of every entry: by rank, and then by the distance from the events that the verdict
// names.
func (f *focus) prioritize(entries []Entry) {
	anchors := f.anchors(entries)
	order, rank, distance := make([]int, len(entries)), make([]int, len(entries)), make([]int, len(entries))
	for i := range entries {
		order[i], rank[i], distance[i] = i, f.rank(&entries[i]), len(entries)
		for _, a := range anchors {
			// Causes come first, so later entries count as more distant.
			distance[i] = min(distance[i], max(a-i, 3*(i-a)))
		}
		if len(f.events) > 0 && i < anchors[0]-contextEntries && (rank[i] == rankState || rank[i] == rankMinor) &&
			entries[i].Kind != KindChange {
			rank[i] = rankEarlier
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return distance[a] - distance[b] })
	context := contextEntries
	for _, i := range order {
		if context > 0 && (rank[i] > rankBackground || distance[i] < 2) {
			rank[i] = max(rank[i], rankContext)
			context--
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return rank[b] - rank[a] })
	for priority, i := range order {
		entries[i].Priority = priority
	}
}

// anchors returns, in ascending order, the indexes of the entries at which the reader should look first. A verdict at
// the end of a run is about something earlier, so its final reads are no anchors.
func (f *focus) anchors(entries []Entry) (anchors []int) {
	final := slices.IndexFunc(entries, func(e Entry) bool { return e.final })
	if final < 0 {
		final = len(entries)
		anchors = append(anchors, final-1)
	}
	for _, s := range f.events {
		for _, number := range []int64{s.from, s.to - 1} {
			i := sort.Search(len(entries), func(i int) bool { return int64(entries[i].Event) > number }) - 1
			if i < final {
				anchors = append(anchors, i)
			}
		}
	}
	if len(anchors) == 0 {
		for i := range entries[:final] {
			if e := &entries[i]; e.Kind != KindClient && f.touches(e) {
				anchors = append(anchors, i)
			}
		}
	}
	if len(anchors) == 0 && f.verdict != "" && final < len(entries) && len(f.keys) == 0 {
		anchors = append(anchors, len(entries)-1) // the shutdown or the restart itself may be at fault
	}
	if len(anchors) == 0 {
		anchors = append(anchors, final-1)
	}
	slices.Sort(anchors)
	return anchors
}

func (f *focus) rank(e *Entry) int {
	during := slices.ContainsFunc(f.events, func(s span) bool { return s.has(int64(e.Event)) })
	switch {
	case e.Involved:
		return rankNamed
	case e.Kind == KindFault:
		return rankFault
	case e.Kind == KindClient && e.final && e.Key == "":
		return rankBackground
	case f.touches(e) && e.Kind != KindClient:
		return rankOffset
	case e.Kind == KindAudit && !f.audits, e.Kind == KindClient && e.Partition == "" && !f.audits:
		return rankBackground
	case f.touches(e), during && e.Kind != KindProgress, e.Kind == KindAudit:
		return rankState
	case e.final:
		return rankRoutine
	case e.Kind == KindChange && !strings.HasPrefix(e.Text, "follows"), e.Kind == KindRecord && e.records == nil,
		e.Kind == KindStorage, e.Key != "":
		return rankState
	case e.Kind == KindClient, e.Kind == KindProgress, e.Kind == KindRecord:
		return rankRoutine
	}
	return rankMinor
}

// brief returns the limit most important entries, in order.
func (t *Timeline) brief(limit int) []Entry {
	return slices.DeleteFunc(slices.Clone(t.Entries), func(e Entry) bool { return e.Priority >= limit })
}
