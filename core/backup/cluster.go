package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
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
	return &temporary{reason: text}
}

// ErrOtherCluster is wrapped by the error for a cluster that is not the one of the backups.
var ErrOtherCluster = errors.New("check the address. If this cluster replaces that one, as after a restore, give it " +
	"a location of its own, and keep the old location for as long as you need its backups")

// CheckCluster returns an error if s is of another cluster than the one with the given ID.
func (s *Snapshot) CheckCluster(id string) error {
	if s.Cluster == "" || s.Cluster == id {
		return nil
	}
	return fmt.Errorf("the location belongs to cluster %s, and this is cluster %s: %w", s.Cluster, id, ErrOtherCluster)
}

// ask sends a request to the contact. action completes the phrase "cannot ...".
func ask[R event.Body](c *Copier, action string, req event.Body) (reply R, err error) {
	results, err := c.env.Call([]Call{{c.contact, req}})
	switch {
	case err != nil:
		return reply, err
	case results[0].Error == "":
		return results[0].Reply.(R), nil
	case c.contact == event.NoNode:
		return reply, retryf("cannot %s: %s", action, results[0].Error)
	}
	return reply, retryf("cannot %s on broker %d: %s", action, c.contact, results[0].Error)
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
	c.viewMs = c.env.WallMs()
	view, err := c.readCurrentMetadata()
	if err != nil {
		return err
	}
	c.view = view

	var topics []*Topic
	var culprits []Omission
	for i := range view.Topics {
		from := &view.Topics[i]
		culprits = append(culprits, c.findUnavailable(from)...)
		if len(from.Partitions) == 0 {
			continue
		}
		if !metadata.IsCoordinatorTopic(from.Name) || from.Name == metadata.OffsetsTopic {
			topics = append(topics, c.updateTopic(from))
		}
	}
	if len(culprits) > 0 {
		if mutant.Enabled(mutant.BackupNeedsAllLeaders) {
			return retryf("%s", culprits[0])
		}
		return failedBy(culprits...)
	}
	for _, t := range topics {
		c.seen[topicKey{t.Name, t.ID}] = true
	}
	c.refreshed = true
	c.snapshot.Topics = topics
	c.cutter = newCutter(c.snapshot, c.snapshot.Commits)
	return nil
}

// findUnavailable returns the parts of a topic that cannot be read and have not been given up.
func (c *Copier) findUnavailable(t *event.MetadataTopicReply) (culprits []Omission) {
	if t.Code != event.CodeNone && !c.isOmitted(t.Name, AllPartitions) {
		return c.refused(t.Name, AllPartitions, t.Code, "cannot be described")
	}
	for _, p := range t.Partitions {
		if p.Leader.Node < 0 && !c.isOmitted(t.Name, p.Partition) {
			culprits = append(culprits, omissionf(t.Name, p.Partition, remedyRepair, "has no leader"))
		}
	}
	return culprits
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
			c.sources[t.Logs[i]] = &source{fetchedEpoch: -1, goal: -1, isNew: c.refreshed}
		}
		c.sources[t.Logs[i]].leader = p.Leader
	}
	return t
}

// readCurrentMetadata returns metadata with every change that was committed before the call. A broker responds to a
// write only when it has applied it, and so all earlier changes.
func (c *Copier) readCurrentMetadata() (*event.MetadataReply, error) {
	if c.contact == event.NoNode {
		view, err := c.readMetadata()
		if err != nil {
			return nil, err
		}
		if len(view.Brokers) == 0 {
			return nil, retryf("no broker is available")
		}
		c.view = view
		c.contact = view.Brokers[0].Node
	}
	report := &event.ReportBackup{TimeMs: max(c.env.WallMs(), 0), Partial: c.isOmitted("", AllPartitions)}
	reply, err := ask[*event.AdminReply](c, "reach the controller", report)
	if err != nil {
		return nil, err
	}
	if reply.Code == event.CodeTopicAuthorizationFailed && !report.Partial {
		c.omit(omissionf("", AllPartitions, remedyAllow, "may be hidden by ACLs: %s", reply.Code))
		return c.readCurrentMetadata()
	}
	if reply.Code != event.CodeNone {
		return nil, failure(reply.Code, "the cluster does not accept a backup (%s)", reply.Reason)
	}
	return c.readMetadata()
}

// readMetadata returns the contact's metadata without the excluded topics, if it is that of the snapshot's cluster.
func (c *Copier) readMetadata() (*event.MetadataReply, error) {
	view, err := ask[*event.MetadataReply](c, "read metadata", &event.Metadata{All: true})
	if err != nil {
		return nil, err
	}
	if view.ClusterID == "" {
		return nil, retryf("a broker has not joined a cluster yet")
	}
	if err := c.snapshot.CheckCluster(view.ClusterID); err != nil {
		return nil, err
	}
	c.snapshot.Cluster = view.ClusterID
	c.snapshot.Excluded = nil
	var included []event.MetadataTopicReply
	for _, t := range view.Topics {
		if c.cfg.Exclude != nil && !metadata.InternalTopic(t.Name) && c.cfg.Exclude(t.Name) {
			c.snapshot.Excluded = append(c.snapshot.Excluded, t.Name)
		} else {
			included = append(included, t)
		}
	}
	view.Topics = included
	return view, nil
}

// confirmLeaders checks that the partitions and their leaders are still those of the view. Otherwise a response may
// have come from a deposed leader, or a transaction may have written to a partition that the view lacks. It returns the
// current metadata, which may have further topics.
func (c *Copier) confirmLeaders() (*event.MetadataReply, error) {
	current, err := c.readCurrentMetadata()
	if err != nil {
		return nil, err
	}
	// ListOffsets identifies a topic by its name, so the ends of a deleted topic may be those of its successor.
	c.dropDeleted(current)
	var culprits []Omission
	topics := topicsOf(current)
	for _, old := range c.view.Topics {
		t, before := topics[topicKey{old.Name, old.ID}], old.Partitions
		for j, p := range t.Partitions {
			if (j >= len(before) || p.Leader != before[j].Leader) && !c.isOmitted(t.Name, p.Partition) {
				culprits = append(culprits,
					omissionf(t.Name, p.Partition, remedyRepair, "has changed its leader during the cut"))
			}
		}
	}
	return current, failedBy(culprits...)
}

// readConfigs reads the configs of some topics.
func (c *Copier) readConfigs(all []*Topic) error {
	var culprits []Omission
	for topics := range slices.Chunk(all, topicsPerCall) {
		req := &event.DescribeConfigs{}
		for _, t := range topics {
			req.Resources = append(req.Resources, event.ConfigResource{Type: event.ResourceTopic, Name: t.Name})
		}
		reply, err := ask[*event.DescribeConfigsReply](c, "read topic configs", req)
		if err != nil {
			return err
		}
		for i, r := range reply.Resources {
			if name := topics[i].Name; r.Code == event.CodeNone {
				topics[i].setConfigs(r.Configs)
			} else if !c.isOmitted(name, AllPartitions) {
				culprits = append(culprits, c.refused(name, AllPartitions, r.Code, "has unreadable configs")...)
			}
		}
	}
	culprits, err := c.withoutDeleted(culprits)
	return cmp.Or(err, failedBy(culprits...))
}

func (t *Topic) setConfigs(configs []event.Config) {
	t.Configs, t.Inherited = map[string]string{}, map[string]string{}
	for _, c := range configs {
		switch {
		case c.Key == metadata.OriginConfig, c.Key == metadata.ImplicitConfigs, clusterstate.IsTemporary(c.Key):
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

// activeScans returns the indexes of those of cutter.scans that have not been dropped or given up.
func (c *Copier) activeScans() (active []int) {
	for i, s := range c.cutter.scans {
		if !s.dropped && !c.isOmitted(s.topic.Name, s.partition) {
			active = append(active, i)
		}
	}
	return active
}

// listOffsets returns the log start offset or the high watermark for each active scan, from the leaders of the view.
func (c *Copier) listOffsets(timestamp int64) ([]int64, error) {
	return c.listOffsetsFrom(0, timestamp)
}

// listOffsetsFrom is listOffsets for the scans from the index first. It waits briefly for the leaders of new topics.
func (c *Copier) listOffsetsFrom(first int, timestamp int64) ([]int64, error) {
	deadline := c.env.Now() + leaderWait
	for pause := markerPoll; ; pause *= 2 {
		scans := slices.DeleteFunc(c.activeScans(), func(i int) bool { return i < first })
		offsets, culprits, err := c.askForOffsets(scans, timestamp)
		if err == nil {
			culprits, err = c.withoutDeleted(culprits)
		}
		if err != nil || len(culprits) == 0 || !c.areNew(culprits) || c.env.Now() >= deadline {
			return offsets, cmp.Or(err, failedBy(culprits...))
		}
		if err := c.env.Sleep(pause, nil); err != nil {
			return nil, err
		}
	}
}

// askForOffsets returns an offset for each of cutter.scans, which is valid for those in scans that have not failed.
func (c *Copier) askForOffsets(scans []int, timestamp int64) (offsets []int64, culprits []Omission, err error) {
	shares := c.byLeader(scans)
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
	results, err := c.env.Call(calls)
	if err != nil {
		return nil, nil, err
	}
	offsets = make([]int64, len(c.cutter.scans))
	for n, result := range results {
		if result.Error != "" {
			culprits = append(culprits, c.unreachable(shares[n], result.Error)...)
			continue
		}
		for j, p := range result.Reply.(*event.ListOffsetsReply).Partitions {
			i := shares[n].scans[j]
			if s := c.cutter.scans[i]; p.Code != event.CodeNone {
				culprits = append(culprits, c.refused(s.topic.Name, s.partition, p.Code, "reports no offsets")...)
			} else {
				c.sources[s.log].isNew = false
			}
			offsets[i] = p.Offset
		}
	}
	return offsets, culprits, nil
}

// unreachable returns the logs of a request that has no response.
func (c *Copier) unreachable(share *share, cause string) (culprits []Omission) {
	for _, i := range share.scans {
		culprits = append(culprits,
			c.cutter.scans[i].omissionf(remedyRepair, "cannot be read from broker %d: %s", share.broker, cause))
	}
	return culprits
}
