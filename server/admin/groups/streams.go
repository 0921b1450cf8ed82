package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TypeStreams is the Listing.Type of a streams group (KIP-1071).
const TypeStreams = "streams"

// StreamsMember is what only a member of a streams group has. Tasks have the names that Kafka Streams logs, such as
// "1_0" for partition 0 of subtopology 1.
type StreamsMember struct {
	ProcessID    string   `json:"process_id"`
	Endpoint     string   `json:"endpoint,omitempty"` // its application.server
	ActiveTasks  []string `json:"active_tasks"`
	StandbyTasks []string `json:"standby_tasks"`
}

// Subtopology is a part of the topology of a streams group.
type Subtopology struct {
	ID           string   `json:"id"`
	Sources      []string `json:"source_topics"`
	Repartitions []string `json:"repartition_source_topics"`
	Changelogs   []string `json:"changelog_topics"`
}

// Inputs returns the topics that s consumes.
func (s *Subtopology) Inputs() []string { return slices.Concat(s.Sources, s.Repartitions) }

// describeStreamsMembers replaces the descriptions of missing groups that are streams groups.
func describeStreamsMembers(ctx context.Context, cl *kgo.Client, described []Description) {
	for i := range described {
		d := &described[i]
		if !errors.Is(d.Err, ErrNotFound) {
			continue
		}
		// The client cannot divide this request among coordinators, so each group has its own.
		req := kmsg.NewPtrStreamsGroupDescribeRequest()
		req.Groups = []string{d.Group}
		coordinator := kadm.NewClient(cl).FindGroupCoordinators(ctx, d.Group)[d.Group].NodeID
		resp, err := req.RequestWith(ctx, cl.Broker(int(coordinator)))
		if err != nil || len(resp.Groups) != 1 {
			continue // older brokers lack the API
		}
		if err := kerr.ErrorForCode(resp.Groups[0].ErrorCode); err == nil {
			d.setStreams(ctx, cl, &resp.Groups[0], coordinator)
		} else if !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.UnsupportedVersion) {
			d.Failure = Failure{}
			d.fail(err)
		}
	}
}

func (d *Description) setStreams(
	ctx context.Context, cl *kgo.Client, g *kmsg.StreamsGroupDescribeResponseGroup, coordinator int32,
) {
	d.Listing = Listing{g.Group, TypeStreams, TypeStreams, g.State, coordinator}
	d.Failure = Failure{}
	if g.AssignorName != nil {
		d.Assignor = *g.AssignorName
	}
	d.Subtopologies = subtopologiesOf(g.Topology)
	inputs := map[string][]string{}
	var topics []string
	for _, s := range d.Subtopologies {
		inputs[s.ID] = s.Inputs()
		topics = append(topics, s.Inputs()...)
	}
	// The inputs of a subtopology may differ in size, so a task need not have a partition of each.
	var details kadm.TopicDetails
	if len(topics) > 0 && len(g.Members) > 0 {
		var err error
		details, err = kadm.NewClient(cl).ListTopics(ctx, topics...)
		d.fail(err)
	}

	for _, m := range g.Members {
		var assigned kadm.TopicsSet
		for _, ids := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[ids.SubtopologyID] {
				for _, p := range ids.Partitions {
					if _, exists := details[topic].Partitions[p]; exists {
						assigned.Add(topic, p)
					}
				}
			}
		}
		streams := &StreamsMember{
			ProcessID: m.ProcessID, ActiveTasks: taskNames(m.Assignment.ActiveTasks),
			StandbyTasks: taskNames(m.Assignment.StandbyTasks),
		}
		if e := m.UserEndpoint; e != nil {
			streams.Endpoint = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
		d.Members = append(d.Members,
			Member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, sorted(assigned), streams})
	}
}

func subtopologiesOf(t *kmsg.StreamsGroupDescribeResponseGroupTopology) (list []Subtopology) {
	names := func(topics []kmsg.TopicInfo) []string {
		names := []string{}
		for _, topic := range topics {
			names = append(names, topic.Topic)
		}
		return names
	}
	for i := 0; t != nil && i < len(t.Subtopologies); i++ {
		s := &t.Subtopologies[i]
		list = append(list, Subtopology{
			ID: s.SubtopologyID, Sources: append([]string{}, s.SourceTopics...),
			Repartitions: names(s.RepartitionSourceTopics), Changelogs: names(s.StateChangelogTopics),
		})
	}
	return list
}

// taskNames returns the names of tasks in numerical order.
func taskNames(tasks []kmsg.TaskIDs) []string {
	slices.SortFunc(tasks, func(a, b kmsg.TaskIDs) int {
		return cmp.Or(len(a.SubtopologyID)-len(b.SubtopologyID), cmp.Compare(a.SubtopologyID, b.SubtopologyID))
	})
	names := []string{}
	for _, ids := range tasks {
		for _, p := range slices.Sorted(slices.Values(ids.Partitions)) {
			names = append(names, fmt.Sprintf("%s_%d", ids.SubtopologyID, p))
		}
	}
	return names
}
