package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	// maxQueuedViews limits the views that wait for the cluster log. If more arrive, their changes are merged.
	maxQueuedViews = 16
	// maxExamples limits the partitions that one line names.
	maxExamples = 10
)

// clusterView is what worker 0 knows about the cluster at one moment. It is immutable.
type clusterView struct {
	controller event.Leader
	voters     []event.Voter
	image      *metadata.Image // nil during startup, which replays old changes
}

func viewOf(s *broker.Stats, registered bool) clusterView {
	v := clusterView{controller: s.Controller, voters: s.Voters}
	if registered {
		v.image = s.Image
	}
	return v
}

func (v clusterView) equal(w clusterView) bool {
	return v.controller == w.controller && v.image == w.image && slices.Equal(v.voters, w.voters)
}

// partitionChange is a kind of change to a partition.
type partitionChange uint8

const (
	leaderLost partitionChange = iota
	leaderElected
	isrShrank
	isrExpanded
)

// partitionLines holds each change's level and message, and the key of the broker that it concerns.
var partitionLines = [...]struct {
	level    slog.Level
	msg, key string
}{
	leaderLost:    {slog.LevelError, "partitions have no leader: see 'highwater cluster elect'", "previous"},
	leaderElected: {slog.LevelInfo, "partition leaders elected", "leader"},
	isrShrank:     {slog.LevelWarn, "ISR shrank", "removed"},
	isrExpanded:   {slog.LevelInfo, "ISR expanded", "added"},
}

// changeKey identifies the partition changes that share a log line.
type changeKey struct {
	change partitionChange
	broker event.NodeID
}

// changeSummary counts the changes of one line, and names the first maxExamples partitions.
type changeSummary struct {
	count    int
	examples []string
}

// clusterLog logs the differences between successive views. Partition changes are summarized, so that the number of
// lines depends on the number of brokers and not on the number of partitions.
type clusterLog struct {
	log     *slog.Logger
	last    clusterView
	pending map[changeKey]*changeSummary
}

func newClusterLog(log *slog.Logger) *clusterLog {
	return &clusterLog{
		log: log, last: clusterView{controller: event.UnknownLeader()}, pending: map[changeKey]*changeSummary{},
	}
}

// run logs views until done is closed. It writes partition changes at most once per pollInterval.
func (c *clusterLog) run(views <-chan clusterView, done <-chan struct{}) {
	defer c.flush()
	var due <-chan time.Time // nil if nothing is pending
	var flushedAt time.Time
	for {
		select {
		case v := <-views:
			c.observe(v)
			if due == nil && len(c.pending) > 0 {
				due = time.After(pollInterval - min(time.Since(flushedAt), pollInterval))
			}
		case flushedAt = <-due:
			due = nil
			c.flush()
		case <-done:
			return
		}
	}
}

// observe logs the changes to the quorum and the brokers, and leaves those to partitions for flush.
func (c *clusterLog) observe(v clusterView) {
	c.logController(c.last.controller, v.controller)
	if len(c.last.voters) > 0 {
		c.logVoters("voter removed", c.last.voters, v.voters, v.voters)
		c.logVoters("voter added", v.voters, c.last.voters, v.voters)
	}
	if before := c.last.image; before != nil && v.image != nil && v.image != before {
		c.logBrokers(before, v.image)
		c.compareTopics(before, v.image)
	}
	c.last = v
}

func (c *clusterLog) logController(before, now event.Leader) {
	switch {
	case now.Node != event.NoNode && now != before:
		c.log.Info("active controller elected", "broker", now.Node, "epoch", now.Epoch)
	case now.Node == event.NoNode && before.Node != event.NoNode:
		c.log.Warn("no active controller: metadata cannot change until a majority of voters elects one",
			"previous", before.Node, "epoch", now.Epoch)
	}
}

// logVoters logs each of voters that is not in except. A voter with a new directory is a different voter.
func (c *clusterLog) logVoters(msg string, voters, except, current []event.Voter) {
	var nodes []event.NodeID
	for _, v := range current {
		nodes = append(nodes, v.Node)
	}
	for _, v := range voters {
		if !slices.ContainsFunc(except, func(w event.Voter) bool { return w.VoterID == v.VoterID }) {
			c.log.Info(msg, "broker", v.Node, "directory", metadata.IDString(v.Directory), "voters", nodes)
		}
	}
}

func (c *clusterLog) logBrokers(before, now *metadata.Image) {
	for b := range before.Brokers() {
		if now.Broker(b.Node) == nil {
			c.log.Info("broker unregistered", "broker", b.Node)
		}
	}
	for b := range now.Brokers() {
		switch old := before.Broker(b.Node); {
		case old == nil || old.Epoch != b.Epoch:
			c.log.Info("broker registered", "broker", b.Node, "epoch", b.Epoch, "address", b.PeerAddress())
		case b.InControlledShutdown && !old.InControlledShutdown:
			c.log.Info("broker is shutting down", "broker", b.Node)
		case b.Fenced && !old.Fenced && old.InControlledShutdown:
			c.log.Info("broker fenced after its shutdown", "broker", b.Node)
		case b.Fenced && !old.Fenced:
			c.log.Warn("broker fenced: its heartbeats stopped, or it refuses connections", "broker", b.Node)
		case !b.Fenced && old.Fenced:
			c.log.Info("broker unfenced", "broker", b.Node)
		}
	}
}

// compareTopics records the changes to existing partitions. Images share whatever has not changed.
func (c *clusterLog) compareTopics(before, now *metadata.Image) {
	for old, t := range now.ChangedTopics(before) {
		if old == nil || t == nil || old.ID != t.ID {
			continue
		}
		for p := range t.Partitions() {
			if q := old.Partition(p.Number); q != nil && q != p {
				c.comparePartition(t.Name, q, p)
			}
		}
	}
}

func (c *clusterLog) comparePartition(topic string, before, now *metadata.Partition) {
	record := func(change partitionChange, broker event.NodeID) {
		key := changeKey{change, broker}
		if c.pending[key] == nil {
			c.pending[key] = &changeSummary{}
		}
		s := c.pending[key]
		s.count++
		if len(s.examples) < maxExamples {
			s.examples = append(s.examples, fmt.Sprintf("%s:%d", topic, now.Number))
		}
	}
	switch now.Leader {
	case before.Leader:
	case metadata.NoLeader:
		record(leaderLost, before.Leader)
	default:
		record(leaderElected, now.Leader)
	}
	for _, n := range before.ISR {
		// A replica that a reassignment has removed is not a lagging one.
		if !slices.Contains(now.ISR, n) && slices.Contains(now.Replicas, n) {
			record(isrShrank, n)
		}
	}
	for _, n := range now.ISR {
		if !slices.Contains(before.ISR, n) {
			record(isrExpanded, n)
		}
	}
}

// flush logs the pending partition changes.
func (c *clusterLog) flush() {
	for _, key := range slices.SortedFunc(maps.Keys(c.pending), func(a, b changeKey) int {
		return cmp.Or(cmp.Compare(a.change, b.change), cmp.Compare(a.broker, b.broker))
	}) {
		line, s := partitionLines[key.change], c.pending[key]
		c.log.Log(context.Background(), line.level, line.msg, line.key, key.broker, "partitions", s.count,
			"first", s.examples)
	}
	clear(c.pending)
}
