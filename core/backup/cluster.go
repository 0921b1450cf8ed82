package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Limits on the items of one request.
const (
	partitionsPerCall = 1000
	topicsPerCall     = 100
)

const cleanupPolicy = "cleanup.policy"

// ErrDenied is wrapped by the error for a request that the ACLs refuse.
var ErrDenied = errors.New("a backup needs Alter and DescribeConfigs on the cluster, Read and DescribeConfigs on all " +
	"topics, DescribeConfigs on all groups, and Describe on all transactional IDs")

// failure returns the error for a code in a response.
func failure(code event.Code, format string, args ...any) error {
	text := fmt.Sprintf(format, args...) + ": " + code.String()
	switch code {
	case event.CodeClusterAuthorizationFailed, event.CodeTopicAuthorizationFailed, event.CodeTxnIDAuthorizationFailed:
		return fmt.Errorf("%s: %w", text, ErrDenied)
	case event.CodeUnsupportedVersion, event.CodeInvalidRequest:
		return errors.New(text)
	}
	return &temporary{text}
}

// callAll sends requests, and returns their responses if all have one. action completes the phrase "cannot ...".
func callAll[R event.Body](c *Copier, action string, calls []Call) ([]R, error) {
	results, err := c.env.Call(calls)
	if err != nil {
		return nil, err
	}
	replies := make([]R, len(results))
	for i, result := range results {
		if result.Error != "" && calls[i].Broker == event.NoNode {
			return nil, retryf("cannot %s: %s", action, result.Error)
		}
		if result.Error != "" {
			return nil, retryf("cannot %s on broker %d: %s", action, calls[i].Broker, result.Error)
		}
		replies[i] = result.Reply.(R)
	}
	return replies, nil
}

// ask sends a request to the contact.
func ask[R event.Body](c *Copier, action string, req event.Body) (reply R, err error) {
	replies, err := callAll[R](c, action, []Call{{c.contact, req}})
	if err != nil {
		return reply, err
	}
	return replies[0], nil
}

func topicIn(view *event.MetadataReply, name string) *event.MetadataTopicReply {
	for i := range view.Topics {
		if view.Topics[i].Name == name {
			return &view.Topics[i]
		}
	}
	return nil
}

// refresh reads the topics and their leaders, and gives the snapshot the same topics.
func (c *Copier) refresh() error {
	view, err := c.readCurrentMetadata()
	if err != nil {
		return err
	}
	if c.snapshot.Cluster != "" && c.snapshot.Cluster != view.ClusterID {
		return fmt.Errorf(
			"the earlier backups are of cluster %s, and this is cluster %s: give it a location of its own",
			c.snapshot.Cluster, view.ClusterID)
	}
	c.snapshot.Cluster = view.ClusterID
	c.view = view

	var topics []*Topic
	for i := range view.Topics {
		from := &view.Topics[i]
		if err := checkAvailable(from); err != nil {
			return err
		}
		if !metadata.IsCoordinatorTopic(from.Name) || from.Name == metadata.OffsetsTopic {
			topics = append(topics, c.updateTopic(from))
		}
	}
	c.snapshot.Topics = topics
	c.cutter = newCutter(c.snapshot, c.snapshot.Commits)
	return nil
}

func checkAvailable(t *event.MetadataTopicReply) error {
	for _, p := range t.Partitions {
		if p.Leader.Node < 0 {
			return retryf("%s-%d has no leader: see highwater cluster status", t.Name, p.Partition)
		}
	}
	if t.Code != event.CodeNone {
		return failure(t.Code, "cannot describe topic %s", t.Name)
	}
	return nil
}

// updateTopic returns the snapshot's topic for one of the cluster, with a log and a source for each partition.
func (c *Copier) updateTopic(from *event.MetadataTopicReply) *Topic {
	t := c.snapshot.Topic(from.Name)
	if t == nil || t.ID != from.ID {
		t = &Topic{Name: from.Name, ID: from.ID}
	}
	for i, p := range from.Partitions {
		if i == 0 || len(p.Replicas) < t.Replicas { // a reassignment adds replicas for a while
			t.Replicas = len(p.Replicas)
		}
		if i == len(t.Logs) {
			t.Logs = append(t.Logs, &Log{Epoch: -1})
		}
		if c.sources[t.Logs[i]] == nil {
			c.sources[t.Logs[i]] = &source{fetchedEpoch: -1}
		}
		c.sources[t.Logs[i]].leader = p.Leader
	}
	return t
}

// readCurrentMetadata returns metadata with every change that was committed before the call. A broker responds to a
// write only when it has applied it, and so all earlier changes.
func (c *Copier) readCurrentMetadata() (*event.MetadataReply, error) {
	if c.contact == event.NoNode {
		view, err := ask[*event.MetadataReply](c, "read metadata", &event.Metadata{All: true})
		if err != nil {
			return nil, err
		}
		if len(view.Brokers) == 0 {
			return nil, retryf("no broker is available")
		}
		c.view = view
		c.contact = view.Brokers[0].Node
	}
	reply, err := ask[*event.AdminReply](c, "reach the controller", &event.ReportBackup{TimeMs: max(c.env.WallMs(), 0)})
	if err != nil {
		return nil, err
	}
	if reply.Code != event.CodeNone {
		return nil, failure(reply.Code, "the cluster does not accept a backup (%s)", reply.Reason)
	}
	return ask[*event.MetadataReply](c, "read metadata", &event.Metadata{All: true})
}

// confirmLeaders checks that the partitions and their leaders are still those of the view. Otherwise a response may
// have come from a deposed leader, or a transaction may have written to a partition that the view lacks.
func (c *Copier) confirmLeaders() error {
	current, err := c.readCurrentMetadata()
	if err != nil {
		return err
	}
	// ListOffsets identifies a topic by its name, so the ends of a deleted topic may be those of its successor.
	sameTopic := func(a, b event.MetadataTopicReply) bool { return a.ID == b.ID && a.Name == b.Name }
	if !slices.EqualFunc(current.Topics, c.view.Topics, sameTopic) {
		return retryf("topics were created or deleted during the cut")
	}
	sameLeader := func(a, b event.MetadataPartition) bool { return a.Leader == b.Leader }
	for i := range current.Topics {
		now := &current.Topics[i]
		if !slices.EqualFunc(now.Partitions, c.view.Topics[i].Partitions, sameLeader) {
			return retryf("the leaders of topic %s changed during the cut", now.Name)
		}
	}
	return nil
}

// readConfigs reads the configs of all topics.
func (c *Copier) readConfigs() error {
	for topics := range slices.Chunk(c.snapshot.Topics, topicsPerCall) {
		req := &event.DescribeConfigs{}
		for _, t := range topics {
			req.Resources = append(req.Resources, event.ConfigResource{Type: event.ResourceTopic, Name: t.Name})
		}
		reply, err := ask[*event.DescribeConfigsReply](c, "read topic configs", req)
		if err != nil {
			return err
		}
		for i, r := range reply.Resources {
			if r.Code != event.CodeNone {
				return failure(r.Code, "cannot read the configs of topic %s", topics[i].Name)
			}
			topics[i].setConfigs(r.Configs)
		}
	}
	return nil
}

func (t *Topic) setConfigs(configs []event.Config) {
	t.Configs, t.Inherited = map[string]string{}, map[string]string{}
	for _, c := range configs {
		switch {
		case c.Key == metadata.OriginConfig, clusterstate.IsTemporary(c.Key):
		case c.Source == event.SourceTopic:
			t.Configs[c.Key] = c.Value
		default:
			t.Inherited[c.Key] = c.Value
		}
	}
}

// share is some of the scans whose logs one broker leads, as indexes into cutter.scans.
type share struct {
	broker event.NodeID
	scans  []int
}

// byLeader divides scans into shares that each fit in a request.
func (c *Copier) byLeader(scans []int) (shares []*share) {
	last := map[event.NodeID]*share{}
	for _, i := range scans {
		broker := c.sources[c.cutter.scans[i].log].leader.Node
		if last[broker] == nil || len(last[broker].scans) == partitionsPerCall {
			last[broker] = &share{broker: broker}
			shares = append(shares, last[broker])
		}
		last[broker].scans = append(last[broker].scans, i)
	}
	return shares
}

// allScans returns the indexes of cutter.scans.
func (c *Copier) allScans() []int {
	all := make([]int, len(c.cutter.scans))
	for i := range all {
		all[i] = i
	}
	return all
}

// listOffsets returns the log start offset or the high watermark for each scan, from the leaders of the view.
func (c *Copier) listOffsets(timestamp int64) ([]int64, error) {
	shares := c.byLeader(c.allScans())
	calls := make([]Call, len(shares))
	for n, share := range shares {
		req := &event.ListOffsets{}
		for _, i := range share.scans {
			s := c.cutter.scans[i]
			req.Partitions = append(req.Partitions, event.ListOffsetsPartition{
				Name: s.topic.Name, Partition: s.partition, CurrentEpoch: c.sources[s.log].leader.Epoch,
				Timestamp: timestamp,
			})
		}
		calls[n] = Call{share.broker, req}
	}
	replies, err := callAll[*event.ListOffsetsReply](c, "list offsets", calls)
	offsets := make([]int64, len(c.cutter.scans))
	for n, reply := range replies {
		for j, p := range reply.Partitions {
			i := shares[n].scans[j]
			if p.Code != event.CodeNone {
				return nil, failure(p.Code, "cannot list the offsets of %s", c.cutter.scans[i])
			}
			offsets[i] = p.Offset
		}
	}
	return offsets, err
}
