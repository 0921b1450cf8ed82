package mirror

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// autoCreation is a topic that a client has caused in the target before the source had one of that name.
type autoCreation struct {
	name    string
	id      event.UUID
	race    bool // a client is to write to it just after a broker has read its high watermark
	written bool // that write was acknowledged
}

// createAutomatically asks the target for the metadata of a topic until that exists.
func (s *walkthrough) createAutomatically(name string) {
	s.expect(property.Liveness, func() string {
		if t := s.target.Ledger().Image().TopicNamed(name); t != nil {
			s.auto = autoCreation{name: name, id: t.ID, race: s.script.oneIn(2)}
			return ""
		}
		s.exchange(s.target.Dial, s.rand.IntN(s.target.brokers), &kmsg.MetadataRequest{
			Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: true,
		})
		return "topic " + name + " is not created automatically"
	})
}

// withFirstWrite returns respond, delayed by the write that autoCreation.race asks for.
func (s *walkthrough) withFirstWrite(
	call *event.MirrorCall, respond func(*event.MirrorResult),
) func(*event.MirrorResult) {
	req, ok := call.Request.(*event.ListOffsets)
	if !ok || !s.auto.race || req.DebugReplica || req.Partitions[0].Name != s.auto.name {
		return respond
	}
	s.auto.race = false
	return func(result *event.MirrorResult) {
		s.spawn(func(a *client) {
			_, code := a.produceLocal(place{s.auto.name, 0})
			s.auto.written = code == event.CodeNone
			respond(result)
		})
	}
}

// awaitReplacement waits until the automatically created topic is gone. If it has a record, it must stay until the
// status has told the operator, who then purges it.
func (s *walkthrough) awaitReplacement() {
	told := false
	s.expect(property.MirrorFollows, func() string {
		t := s.target.Ledger().Image().StoredTopic(s.auto.id)
		if t == nil && s.auto.written && !told {
			s.fail(property.MirrorFollows, "topic %s is erased with an acknowledged record", s.auto.name)
		}
		if t == nil {
			return ""
		}
		if s.reportsProblem("a client wrote") || s.reportsProblem("a client has written") {
			told = true
			s.tryOperation(s.target, &event.PurgeTopic{Name: s.auto.name, ID: t.ID, Live: !t.IsDeleted()})
		}
		return fmt.Sprintf("the automatically created topic %s is still stored", t.Name)
	})
}

// shareStart returns the start offset of a share group of the target in the first partition of s.orders, or -1.
func (s *walkthrough) shareStart(group string) int64 {
	reply := ask[*event.ShareOffsetsReply](s.client, s.target, s.coordinator(s.target, group),
		&event.ShareOffsets{GroupID: event.GroupID(group), Action: event.DescribeOffsets})
	if reply == nil || len(reply.Topics) == 0 {
		return -1
	}
	return reply.Topics[0].Partitions[0].Start
}

// addShareGroups gives the source two share groups with a backlog. A member of the first has already started in the
// target, at the end of the copy.
func (s *walkthrough) addShareGroups() {
	early, member := "early-queue", "member"
	s.expect(property.Liveness, func() string {
		s.exchange(s.target.Dial, s.coordinator(s.target, early), &kmsg.ShareGroupHeartbeatRequest{
			GroupID: early, MemberID: member, SubscribedTopicNames: []string{s.orders.name},
		})
		s.exchange(s.target.Dial, s.target.leader(s.orders.name, 0), &kmsg.ShareFetchRequest{
			GroupID: &early, MemberID: &member, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1000, MaxRecords: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{
				TopicID:    s.target.Ledger().Image().TopicNamed(s.orders.name).ID,
				Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
			}},
		})
		if s.shareStart(early) < 0 {
			return "a share group cannot start in a copy"
		}
		return ""
	})
	for _, id := range []string{early, "queue"} {
		g := &scriptedGroup{ListedGroup: event.ListedGroup{ID: id, Type: "Share"}}
		g.configs = []event.Config{{Key: metadata.ShareIsolation, Value: "read_committed", Source: event.SourceGroup}}
		s.setOffset(g, s.orders.partitions[0].start)
		s.queues = append(s.queues, g)
	}
	s.script.groups = append(s.script.groups, s.queues...)
	s.expect(property.MirrorFollows, s.compareShareGroups)
}

// advanceShareGroup lets the share group without local members finish its backlog at the source, and changes a config.
func (s *walkthrough) advanceShareGroup() {
	s.setOffset(s.queues[1], s.orders.partitions[0].end)
	s.queues[1].configs[0].Value = "read_uncommitted"
}

// compareShareGroups returns how the target's share groups differ from those of the source, or "".
func (s *walkthrough) compareShareGroups() string {
	for _, g := range s.queues {
		if got, want := s.shareStart(g.ID), g.offsets[0].Partitions[0].Offset; got != want {
			return fmt.Sprintf("share group %s starts at offset %d, but at %d at the source", g.ID, got, want)
		}
		want := []event.ConfigEntry{{Key: g.configs[0].Key, Value: g.configs[0].Value}}
		if got := s.configs(s.target, event.ResourceGroup, g.ID); !slices.Equal(got, want) {
			return fmt.Sprintf("group %s has the configs %v, but %v at the source", g.ID, got, want)
		}
	}
	return ""
}

// configsOf returns a copy of the configs of a resource.
func (s *scriptedSource) configsOf(r event.ConfigResource) []event.Config {
	if r.Type == event.ResourceTopic {
		return slices.Clone(s.topic(r.Name).configs)
	}
	for _, g := range s.groups {
		if r.Type == event.ResourceGroup && g.ID == r.Name {
			return slices.Clone(g.configs)
		}
	}
	return nil
}

// listConfigured lists the groups with configs, or refuses as an older Kafka does.
func (s *scriptedSource) listConfigured(code event.Code) event.Body {
	if s.oneIn(4) {
		return &event.ListConfigResourcesReply{Code: event.CodeUnsupportedVersion}
	}
	reply := &event.ListConfigResourcesReply{Code: code}
	for _, g := range s.groups {
		if len(g.configs) > 0 {
			reply.Resources = append(reply.Resources, event.ConfigResource{Type: event.ResourceGroup, Name: g.ID})
		}
	}
	return reply
}

// describeShareOffsets returns the offsets of a group as start offsets.
func (s *scriptedSource) describeShareOffsets(id string, code event.Code) event.Body {
	reply := &event.ShareOffsetsReply{Failure: event.Failure{Code: code}}
	for _, t := range s.fetchOffsets(id, code, code).Topics {
		topic := event.ShareTopicOffsets{MetadataTopic: t.MetadataTopic}
		for _, o := range t.Partitions {
			topic.Partitions = append(topic.Partitions, event.ShareOffset{Partition: o.Partition, Start: o.Offset})
		}
		reply.Topics = append(reply.Topics, topic)
	}
	return reply
}
