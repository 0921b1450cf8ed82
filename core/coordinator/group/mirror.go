package group

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// mirroredEpoch is the stored leader epoch of an offset that a mirror has copied or a failback has set. Clients see -1,
// because the epochs of another cluster mean nothing here.
const mirroredEpoch = math.MinInt32

// commitMirrored stores the offsets that the named mirror has copied.
func (c *Coordinator) commitMirrored(name string, req *event.OffsetCommit) *event.GroupReply {
	image := c.runtime.Image()
	mirror, _ := image.Mirror(name)
	if req.MemberID != mirror.MemberID() { // the request was sent for an earlier revision of the mirror
		return &event.GroupReply{Code: event.CodeIllegalGeneration}
	}

	g, code := c.groupForCommit(&event.OffsetCommit{GroupID: req.GroupID, Generation: -1, Topics: req.Topics}, false)
	if g == nil {
		return &event.GroupReply{Code: code}
	}
	defer g.dropIfUnused()
	// CodeUnknownMemberID means that the group has members. They block only the topics to which they subscribe.
	if code != event.CodeNone && code != event.CodeUnknownMemberID {
		return &event.GroupReply{Code: code}
	}

	subscribed, known := g.membership.subscriptions()
	reply := &event.GroupReply{}
	for _, requested := range req.Topics {
		topic := c.topic(requested.MetadataTopic)
		for _, p := range requested.Partitions {
			code := event.CodeNone
			switch {
			case topic == nil || topic.Partition(p.Partition) == nil || !image.IsMirrored(topic.Name):
				code = event.CodeUnknownTopicOrPartition
			case (!known || subscribed[topic.Name]) && !image.IsRestoring(topic.Name): // see isRestoring
				code = event.CodeGroupSubscribedToTopic
			case !g.isAhead(topic, &p):
				p.LeaderEpoch = mirroredEpoch
				code = g.commit(topic, &p, -1, nil)
			}
			reply.Items = append(reply.Items, code)
		}
	}
	return reply
}

// isAhead reports whether a consumer of this cluster has committed at least p.
func (g *group) isAhead(topic *metadata.Topic, p *event.PartitionOffset) bool {
	if mutant.Enabled(mutant.MirrorRewindsLocal) {
		return false
	}
	o := g.offsets.get(topic.Name, p.Partition)
	return o != nil && o.belongsTo(topic) && o.leaderEpoch != mirroredEpoch && o.offset >= p.Offset
}

// mayHaveMoved reports whether the sender of a request for an unknown group may be its member in another cluster,
// whose address this one has taken over. Kafka's GROUP_ID_NOT_FOUND would stop it, where UNKNOWN_MEMBER_ID makes it
// join again.
func (c *Coordinator) mayHaveMoved(memberEpoch int32) bool {
	return memberEpoch > 0 && c.runtime.Image().HasCopies()
}

// heartbeatFailure returns the error for a heartbeat whose group could not be found, for the reason cause.
func (c *Coordinator) heartbeatFailure(id event.GroupID, memberEpoch int32, cause event.Failure) event.Failure {
	if cause.Code == event.CodeGroupIDNotFound && c.mayHaveMoved(memberEpoch) {
		return failure(event.CodeUnknownMemberID, "Group %s has no such member in this cluster: join it again.", id)
	}
	return cause
}
