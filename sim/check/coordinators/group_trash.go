package coordinators

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/metadata"
)

// With a trash, an offset belongs to a topic ID, and the coordinator changes its key whenever it sees fit. The rules
// therefore apply to views in which each offset has the name that its topic has now.

// byCurrentName returns v with those names. The offsets of a purged topic get a name that no other topic has.
func byCurrentName(v group.View, im *metadata.Image) *group.View {
	rename := func(list []group.OffsetView) (renamed []group.OffsetView) {
		for _, o := range list {
			if t := im.StoredTopic(o.TopicID); t != nil {
				o.Topic = t.Name
			} else if !o.TopicID.IsZero() {
				o.Topic = metadata.TrashName("", o.TopicID)
			}
			if !slices.Contains(renamed, o) { // a failover can interrupt a change of the key
				renamed = append(renamed, o)
			}
		}
		slices.SortStableFunc(renamed, func(a, b group.OffsetView) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		return renamed
	}
	v.Offsets, v.Staged = rename(v.Offsets), rename(v.Staged)
	return &v
}

// isPurged reports whether the run has a trash, and the topic of o has left it for good.
func (s *groupStep) isPurged(o *group.OffsetView) bool {
	return s.header.Trash != nil && !o.TopicID.IsZero() && s.image.StoredTopic(o.TopicID) == nil
}

// mayDropStaged reports whether the staged offset o can no longer take effect, and its topic has been deleted.
func (s *groupStep) mayDropStaged(o *group.OffsetView) bool {
	renamed := !slices.Contains(s.stored.before.Staged, *o)
	return s.isPurged(o) || renamed && s.tracked.staged[*o] != newest
}

// offsetFactsByID is offsetFacts for a run with a trash.
func offsetFactsByID(v group.View) facts {
	var offsets []group.OffsetView
	for _, o := range v.Offsets {
		o.Topic = o.TopicID.String()
		offsets = append(offsets, o)
	}
	return offsetFacts(group.View{Offsets: offsets})
}
