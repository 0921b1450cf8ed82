package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/workload"
)

// configChecker checks the partition counts and configs that one node reports, across restarts. It sees only requests
// and responses, never the core's state.
//
//	5 partitions requested   the count may be 5
//	  ... and acknowledged   at least 5, immediately and after any crash
//	  ... and reported       at least 5 on that connection, and on all connections after a crash
//	value v requested        the config may be v
//	  ... and acknowledged   v, or the value of a concurrent or later request
//
// A reported count binds only one connection because routers learn of a change one at a time. The change is
// acknowledged once all of them have it.
//
// Concurrent config changes may apply in any order. A request ends when its response is sent, its connection closes,
// or the node restarts. By then it has taken effect or never will. That is not so once the node has forwarded it: the
// network may deliver it to the controller at any time, so only a response that states its outcome ends it.
type configChecker struct {
	cl          *cluster.Cluster
	clock       uint64
	topics      map[string]*partitionBounds // by topic name
	settings    []*setting
	requestedAt map[event.RequestID]uint64 // arrival time of AlterConfigs requests; never iterated
	batches     sentBatches
	names       *topicNames // shared by all nodes
}

// partitionBounds is the range of partition counts that may be reported for a topic.
type partitionBounds struct {
	lower, upper int32
	converts     bool                   // it has a compression.type, so a batch may grow
	deleted      bool                   // the name may now belong to a smaller topic
	vacatedAt    uint64                 // logical time at which a topic last lost the name
	reported     map[event.ConnID]int32 // in this incarnation
}

// setting is the expected state of one config key of one resource. A Null value means unset.
type setting struct {
	kind      int8
	name, key string

	known       bool   // value has been acknowledged
	ackedAt     uint64 // logical time of the acknowledgement
	requestedAt uint64 // logical time of the request; responses may be reordered
	value       event.ConfigEntry
	pending     []change // other changes that may be in effect
}

type change struct {
	requestedAt uint64
	value       event.ConfigEntry
	conn        event.ConnID // set for a request to this node
	remote      *request     // set for a request to another node
	endedAt     uint64       // logical time at which the request ended; 0 while in flight
	forwarded   bool         // this node has sent it to a remote controller
}

// request identifies a request across the cluster.
type request struct {
	node      int
	requestID event.RequestID
}

// onRequest records the possible effects of a request to this node.
func (s *configChecker) onRequest(t event.RequestID, body event.Body) {
	switch req := body.(type) {
	case *event.Metadata:
		for i := range req.Topics {
			if c := s.topic(req.Topics[i].Name); req.AllowAutoCreate {
				c.upper = max(c.upper, 1) // num.partitions
			}
		}
	case *event.CreatePartitions:
		for _, topic := range req.Topics {
			if c := s.topic(topic.Name); !req.ValidateOnly {
				c.upper = max(c.upper, topic.Count)
			}
		}
	case *event.StreamsHeartbeat:
		// Each internal topic of the simulated topology has the size of the repartition topic of its subtopology.
		for i := 0; req.Topology != nil && i < len(req.Topology.Subtopologies); i++ {
			sub := &req.Topology.Subtopologies[i]
			for _, topic := range slices.Concat(sub.Repartitions, sub.Changelogs) {
				c := s.topic(topic.Name)
				c.upper = max(c.upper, sub.Repartitions[0].Partitions)
			}
		}
	case *event.DeleteTopics:
		for _, topic := range req.Topics {
			s.topic(topic.Name).deleted = true
		}
	case *event.CreateTopics:
		for _, topic := range req.Topics {
			c := s.topic(topic.Name)
			c.upper = max(c.upper, topic.Partitions, int32(len(topic.Assignment)))
			c.converts = c.converts ||
				slices.ContainsFunc(topic.Configs, func(e event.ConfigEntry) bool {
					return e.Key == "compression.type"
				})
		}
	case *event.CreateMirrorTopic:
		c := s.topic(req.Name)
		c.upper = max(c.upper, req.Partitions)
	case *event.UndeleteTopic:
		c := s.topic(req.NewName)
		c.upper = max(c.upper, s.names.partitionCount(req.ID), 1) // The request may have only a name.
	case *event.AlterConfigs:
		s.clock++
		put(&s.requestedAt, t, s.clock)
		s.addPending(t.Conn, nil, req)
	}
}

// topicNames follows which topic has each name.
type topicNames struct{ image *metadata.Image }

// partitionCount returns the number of partitions of a topic, which may be in the trash, or 0 if it is not stored.
func (n *topicNames) partitionCount(id event.UUID) int32 {
	if n.image == nil || n.image.StoredTopic(id) == nil {
		return 0
	}
	return n.image.StoredTopic(id).Count()
}

// vacated returns the names that their topics have lost since the last call.
func (n *topicNames) vacated(im *metadata.Image) (names []string) {
	before := n.image
	n.image = im
	if before == nil || before == im {
		return nil
	}
	for t := range before.Topics() {
		if now := im.TopicNamed(t.Name); now == nil || now.ID != t.ID {
			names = append(names, t.Name)
		}
	}
	return names
}

// onVacated forgets the configs of a name that its topic has lost. Package reference checks that they follow the topic.
func (s *configChecker) onVacated(name string) {
	s.clock++
	s.topic(name).vacatedAt = s.clock
	for _, cfg := range s.settings {
		if cfg.kind == event.ResourceTopic && cfg.name == name {
			cfg.known = false
		}
	}
}

// onConnClosed ends the requests of a closed connection.
func (s *configChecker) onConnClosed(c event.ConnID) {
	s.endChanges(func(x *change) bool { return x.conn == c })
}

// onForward records that this node sends req to a remote controller. The router may have copied the request, so each
// change is taken to be the latest one with its value.
func (s *configChecker) onForward(req *event.AlterConfigs) {
	for i := range req.Resources {
		r := &req.Resources[i]
		for _, op := range r.Ops {
			pending := s.setting(r.Type, r.Name, op.Key).pending
			for j, c := range slices.Backward(pending) {
				if c.remote == nil && c.value == valueOf(op) {
					pending[j].forwarded, pending[j].endedAt = true, 0
					break
				}
			}
		}
	}
}

// endChanges marks the matching changes requested from this node as ended, unless it has forwarded them.
func (s *configChecker) endChanges(over func(*change) bool) {
	s.clock++
	for _, cfg := range s.settings {
		for i := range cfg.pending {
			if c := &cfg.pending[i]; c.remote == nil && !c.forwarded && c.endedAt == 0 && over(c) {
				c.endedAt = s.clock
			}
		}
	}
}

// addPending records the changes in req as possibly in effect.
func (s *configChecker) addPending(conn event.ConnID, by *request, req *event.AlterConfigs) {
	for i := range req.Resources {
		r := &req.Resources[i]
		for _, op := range r.Ops {
			cfg := s.setting(r.Type, r.Name, op.Key)
			cfg.pending = append(cfg.pending, change{requestedAt: s.clock, value: valueOf(op), conn: conn, remote: by})
		}
	}
}

// onRemoteRequest records the possible effects of a request to another node.
func (s *configChecker) onRemoteRequest(by request, body event.Body) {
	switch req := body.(type) {
	case *event.Metadata, *event.CreatePartitions, *event.CreateTopics, *event.DeleteTopics, *event.StreamsHeartbeat,
		*event.CreateMirrorTopic, *event.UndeleteTopic:
		s.onRequest(event.RequestID{}, body)
	case *event.AlterConfigs:
		s.clock++
		s.addPending(0, new(by), req)
	}
}

// onRemoteReply ends a request to another node, which orders its changes before all future requests.
func (s *configChecker) onRemoteReply(by request, r *event.AlterConfigsReply) {
	s.clock++
	for _, cfg := range s.settings {
		for i := range cfg.pending {
			if c := &cfg.pending[i]; c.remote != nil && *c.remote == by &&
				!slices.ContainsFunc(r.Resources, undecided) {
				c.endedAt = s.clock
			}
		}
	}
}

// undecided reports whether a change may still take effect. After a disk error, its record may be on the disk or on
// other voters, and the next controller then commits it.
func undecided(r event.ConfigAlterationReply) bool {
	return r.Code == event.CodeRequestTimedOut || r.Code == event.CodeKafkaStorageError
}

func valueOf(op event.ConfigOp) event.ConfigEntry {
	if op.Op == event.ConfigDelete {
		return event.ConfigEntry{Key: op.Key, Null: true}
	}
	return event.ConfigEntry{Key: op.Key, Value: op.Value}
}

func (s *configChecker) topic(name string) *partitionBounds {
	if known := s.topics[name]; known != nil {
		return known
	}
	put(&s.topics, name, &partitionBounds{})
	return s.topics[name]
}

func (s *configChecker) setting(kind int8, name, key string) *setting {
	for _, cfg := range s.settings {
		if cfg.kind == kind && cfg.name == name && cfg.key == key {
			return cfg
		}
	}
	s.settings = append(s.settings, &setting{kind: kind, name: name, key: key})
	return s.settings[len(s.settings)-1]
}

// onReply checks a response that is about to be sent.
func (s *configChecker) onReply(t event.RequestID, request, reply event.Body) violation {
	switch r := reply.(type) {
	case *event.ProduceReply:
		return s.checkMessageSize(t, request.(*event.Produce), r)
	case *event.CreatePartitionsReply:
		s.onPartitionsCreated(request.(*event.CreatePartitions), r)
	case *event.AlterConfigsReply:
		s.onConfigsAltered(s.requestedAt[t], request.(*event.AlterConfigs), r)
	case *event.MetadataReply:
		return s.checkPartitionCounts(t.Conn, r)
	case *event.DescribeConfigsReply:
		return s.checkConfigs(request.(*event.DescribeConfigs), r)
	}
	return violation{}
}

func (s *configChecker) onPartitionsCreated(req *event.CreatePartitions, r *event.CreatePartitionsReply) {
	for i := range r.Topics {
		if c := s.topic(req.Topics[i].Name); r.Topics[i].Code == event.CodeNone && !req.ValidateOnly {
			c.lower = max(c.lower, req.Topics[i].Count)
		}
	}
}

func (s *configChecker) onConfigsAltered(requestedAt uint64, req *event.AlterConfigs, r *event.AlterConfigsReply) {
	s.endChanges(func(c *change) bool { return c.requestedAt == requestedAt })
	for i := range r.Resources {
		if undecided(r.Resources[i]) {
			continue
		}
		if req.Resources[i].Name == workload.ScratchTopic {
			continue // only package reference models replacements, lists and validation
		}
		if req.Resources[i].Type == event.ResourceTopic && s.topic(req.Resources[i].Name).vacatedAt > requestedAt {
			continue // The change may have applied to a topic that no longer has this name.
		}
		for _, op := range req.Resources[i].Ops {
			cfg := s.setting(req.Resources[i].Type, req.Resources[i].Name, op.Key)
			done := r.Resources[i].Code == event.CodeNone
			kept := cfg.pending[:0]
			for _, c := range cfg.pending {
				if (c.requestedAt != requestedAt || c.remote != nil) &&
					(!done || c.endedAt == 0 || c.endedAt > requestedAt) {
					kept = append(kept, c)
				}
			}
			if done && cfg.known && cfg.ackedAt > requestedAt { // the previous value was concurrent and may have won
				kept = append(kept, change{requestedAt: cfg.requestedAt, value: cfg.value, endedAt: cfg.ackedAt})
			}
			cfg.pending = kept
			if done {
				s.clock++
				cfg.known, cfg.value, cfg.ackedAt, cfg.requestedAt = true, valueOf(op), s.clock, requestedAt
			}
		}
	}
}

// checkPartitionCounts checks every topic that a Metadata response returns without an error (partition-count).
func (s *configChecker) checkPartitionCounts(conn event.ConnID, r *event.MetadataReply) violation {
	for i := range r.Topics {
		t := &r.Topics[i]
		if t.Code != event.CodeNone || t.Internal {
			continue
		}
		put(&s.batches.names, t.ID, t.Name)
		c, n := s.topic(t.Name), int32(len(t.Partitions))
		s.cl.Count(property.PartitionCount)
		if lower := max(c.lower, c.reported[conn]); n < lower && !c.deleted || n > c.upper {
			return violated(property.PartitionCount,
				"Metadata reports topic %s with %d partitions, expected at least %d (already reported or "+
					"acknowledged) and at most %d (requested)", t.Name, n, lower, c.upper)
		}
		put(&c.reported, conn, n)
	}
	return violation{}
}

// onBoot starts a new incarnation. A count reported on any connection must survive the restart.
func (s *configChecker) onBoot() {
	s.endChanges(func(*change) bool { return true })
	for _, c := range s.topics {
		for _, n := range c.reported {
			c.lower = max(c.lower, n)
		}
		clear(c.reported)
	}
}

// checkConfigs checks the described configs that have an acknowledged change (config-value).
func (s *configChecker) checkConfigs(req *event.DescribeConfigs, r *event.DescribeConfigsReply) violation {
	for i := range r.Resources {
		from := &r.Resources[i]
		if from.Code != event.CodeNone || !req.Resources[i].All {
			continue
		}
		for _, cfg := range s.settings {
			if cfg.kind != from.Type || cfg.name != from.Name || !cfg.known {
				continue
			}
			s.cl.Count(property.ConfigValue)
			if got := overrideOf(from, cfg.key); !cfg.allows(got) {
				return violated(property.ConfigValue,
					"DescribeConfigs reports %s of %q as %s, expected %s (last acknowledged) or the value of one of "+
						"%d pending changes", cfg.key, cfg.name, formatConfig(got), formatConfig(cfg.value),
					len(cfg.pending))
			}
		}
	}
	return violation{}
}

// overrideOf returns the value of key that is set on the resource itself, ignoring inherited values.
func overrideOf(r *event.ConfigResourceReply, key string) event.ConfigEntry {
	source := event.SourceTopic
	if r.Type == event.ResourceGroup {
		source = event.SourceGroup
	}
	if r.Type == event.ResourceBroker {
		source = event.SourceBroker
		if r.Name == "" {
			source = event.SourceAllBrokers
		}
	}
	for i := range r.Configs {
		if c := &r.Configs[i]; c.Key == key && c.Source == source {
			return event.ConfigEntry{Key: key, Value: c.Value}
		}
	}
	return event.ConfigEntry{Key: key, Null: true}
}

func (cfg *setting) allows(got event.ConfigEntry) bool {
	return got == cfg.value || slices.ContainsFunc(cfg.pending, func(c change) bool { return got == c.value })
}

func formatConfig(c event.ConfigEntry) string {
	if c.Null {
		return "unset"
	}
	return fmt.Sprintf("%q", c.Value)
}
