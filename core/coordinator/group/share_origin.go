package group

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// shareOrigin is what a topic was when a share group subscribed to it. Any other partition of that name is newer than
// the subscription, so "latest" means its beginning (G-19). With the zero value, all are newer.
type shareOrigin struct {
	id         event.UUID
	partitions int32
}

// noteOrigins keeps an origin for each subscribed topic. Origins are not stored, so those of an earlier subscription or
// coordinator are inferred: a group that has consumed a topic has a state for each partition that it had then. If
// changed is set, the topics have changed since the members subscribed to them.
func (g *shareGroup) noteOrigins(changed bool) {
	var consumed map[event.UUID]bool
	origins := map[string]shareOrigin{}
	for _, m := range g.sortedMembers() {
		for _, name := range m.topics {
			origin, found := g.origins[name]
			if t := g.runtime.Image().TopicNamed(name); !found && t != nil && !changed {
				if consumed == nil {
					consumed = g.consumedTopics()
				}
				if !consumed[t.ID] {
					origin = shareOrigin{id: t.ID, partitions: t.Count()}
				}
			}
			origins[name] = origin
		}
	}
	g.origins = origins
}

// consumedTopics returns the topics of which a leader has loaded some state. An operator may have set the others.
func (g *shareGroup) consumedTopics() map[event.UUID]bool {
	consumed := map[event.UUID]bool{}
	for _, tp := range g.partitions() {
		consumed[tp.Topic] = consumed[tp.Topic] || g.states[tp].Token != 0
	}
	return consumed
}

// startNewPartitions stores the start offsets of the assigned partitions that are newer than the subscription. A later
// coordinator could not infer that of a topic which no member has fetched yet.
func (g *shareGroup) startNewPartitions() {
	for _, m := range g.sortedMembers() {
		for _, tp := range m.assigned {
			if _, found := g.states[tp]; !found && g.firstStart(tp) == 0 && g.group.canGrow(shareStateBytes) {
				g.putState(tp, event.ShareState{})
			}
		}
	}
}

// firstStart returns the start offset of an assigned partition that has no state, or -1 if its leader is to choose one.
func (g *shareGroup) firstStart(tp event.TP) int64 {
	image := g.runtime.Image()
	t := image.Topic(tp.Topic)
	// A mirror brings older records, and the group's offsets for them.
	if t == nil || image.IsMirrored(t.Name) ||
		image.GroupText(g.group.id, metadata.ShareOffsetReset, "latest") != "latest" {
		return -1
	}
	if mutant.Enabled(mutant.ShareSkipsNewPartition) {
		return -1
	}
	if origin := g.origins[t.Name]; origin.id == t.ID && tp.Partition < origin.partitions {
		return -1
	}
	return 0 // The leader moves on to the log start offset.
}
