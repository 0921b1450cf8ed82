package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/controller/placement"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// rejection is an error code and message for the client.
type rejection struct {
	code   event.Code
	reason string
}

func reject(code event.Code, format string, args ...any) *rejection {
	return &rejection{code, fmt.Sprintf(format, args...)}
}

// CreateTopics returns the records for all valid topics in req, and the response to send once they are committed
// (KIP-4, KIP-464, KIP-525). ValidateOnly produces no records.
func (c *Controller) CreateTopics(im *metadata.Image, req *event.CreateTopics) ([]metadata.Record,
	*event.CreateTopicsReply) {
	draft, records := im, []metadata.Record(nil)
	reply := &event.CreateTopicsReply{Topics: make([]event.CreateTopicReply, len(req.Topics))}
	budget, bytes, placer := c.cfg.MaxPartitions, c.cfg.MaxBytes, c.lazyPlacer(im)
	for i := range req.Topics {
		t, out := &req.Topics[i], &reply.Topics[i]
		*out = event.CreateTopicReply{Name: t.Name, Partitions: -1, Replicas: -1}
		if len(req.Topics) > c.cfg.MaxTopics {
			out.Code, out.Reason = event.CodePolicyViolation, fmt.Sprintf("A request may create at most %d topics.",
				c.cfg.MaxTopics)
			continue
		}
		plan, rej := c.planTopic(draft, placer, t, budget)
		if countTopic(req.Topics, t.Name) > 1 {
			rej = reject(event.CodeInvalidRequest, "Topic %q is named more than once in the request.", t.Name)
		}
		if rej == nil {
			rej = checkRestore(draft, t, len(plan.replicas))
		}
		var created []metadata.Record
		if rej == nil {
			created = c.topicRecords(draft, t, plan)
			if req.Automatic && !metadata.IsCoordinatorTopic(t.Name) {
				created = append(created, &metadata.AutoCreatedRecord{Topic: created[0].(*metadata.TopicRecord).ID})
			}
			rej = c.checkTiering(draft, Draft(draft, created[:1+len(t.Configs)]), t.Name)
			if encodedSize(created) > bytes {
				rej = reject(event.CodePolicyViolation,
					"The topics do not fit in one metadata batch: create fewer partitions per request.")
			}
		}
		if rej != nil {
			out.Code, out.Reason = rej.code, rej.reason
			continue
		}
		budget, bytes = budget-len(plan.replicas), bytes-encodedSize(created)
		draft = Draft(draft, created)
		out.Partitions, out.Replicas = int32(len(plan.replicas)), int16(len(plan.replicas[0]))
		out.Configs = c.cfg.Settings.At(draft, c.cfg.Node).DescribeTopic(draft.Configs(event.ResourceTopic, t.Name),
			nil, true)
		if !req.ValidateOnly {
			out.ID = draft.TopicNamed(t.Name).ID
			records = append(records, created...)
		}
	}
	return records, reply
}

// AutoCreate creates topics with the broker's defaults. A topic that already exists counts as success.
func (c *Controller) AutoCreate(im *metadata.Image, names []string) ([]metadata.Record, *event.AutoCreated) {
	reply := &event.AutoCreated{Codes: make([]event.Code, len(names))}
	req, at := &event.CreateTopics{Automatic: true}, []int(nil)
	for i, name := range names {
		if im.TopicNamed(name) == nil {
			req.Topics = append(req.Topics, c.autoCreatedTopic(im, name))
			at = append(at, i)
		}
	}
	records, created := c.CreateTopics(im, req)
	for i, t := range created.Topics {
		reply.Codes[at[i]] = t.Code
	}
	return records, reply
}

func countTopic(topics []event.CreateTopic, name string) int {
	n := 0
	for i := range topics {
		if topics[i].Name == name {
			n++
		}
	}
	return n
}

// planTopic validates a topic and places it. On success, it has a partition, and each partition has a replica.
func (c *Controller) planTopic(
	im *metadata.Image, placer func() *placement.Placer, t *event.CreateTopic, budget int,
) (*newTopic, *rejection) {
	if rej := cmp.Or(checkNewName(im, t.Name), c.checkConfigs(t.Configs)); rej != nil {
		return nil, rej
	}
	return c.placeTopic(im, placer, t, budget)
}

// checkNewName rejects a topic name that is illegal or in use.
func checkNewName(im *metadata.Image, name string) *rejection {
	if reason := metadata.BadTopicName(name); reason != "" {
		return reject(event.CodeInvalidTopic, "Topic %q is illegal: %s.", name, reason)
	}
	if name == metadata.LogName {
		return reject(event.CodeInvalidRequest, "Topic %q is reserved for the cluster's own metadata log.", name)
	}
	if im.TopicNamed(name) != nil {
		return reject(event.CodeTopicAlreadyExists, "Topic %q already exists.", name)
	}
	if other := im.Colliding(name); other != "" {
		return reject(event.CodeInvalidTopic,
			"Topic %q collides with topic %q: metric names do not distinguish '.' from '_'.", name, other)
	}
	return nil
}

func (c *Controller) checkConfigs(configs []event.ConfigEntry) *rejection {
	for i, entry := range configs {
		if _, code, reason := metadata.ParseTopicConfig(entry, c.cfg.Settings); code != event.CodeNone {
			return &rejection{code, reason}
		}
		for _, before := range configs[:i] {
			if before.Key == entry.Key {
				return reject(event.CodeInvalidConfig, "Configuration %s is given twice.", entry.Key)
			}
		}
	}
	return nil
}

// topicRecords returns the topic, config and partition records that create one topic.
func (c *Controller) topicRecords(im *metadata.Image, t *event.CreateTopic, plan *newTopic) []metadata.Record {
	out := []metadata.Record{&metadata.TopicRecord{Name: t.Name, ID: plan.id}}
	configs := slices.SortedFunc(slices.Values(t.Configs), func(a,
		b event.ConfigEntry) int {
		return strings.Compare(a.Key, b.Key)
	})
	for _, entry := range configs {
		value, _, _ := metadata.ParseTopicConfig(entry, c.cfg.Settings) // validated by planTopic
		out = append(out, &metadata.ConfigRecord{Type: event.ResourceTopic, Name: t.Name, Key: entry.Key, Value: value})
	}
	im = Draft(im, out)
	minISR, topic := im.MinISR(), im.Topic(plan.id)
	for p, replicas := range plan.replicas {
		r := newPartitionRecord(im, minISR, topic, int32(p), replicas)
		out = append(out, r)
		if t.Restore != nil {
			r.LeaderEpoch = t.Restore.LeaderEpoch
			out = append(out, &metadata.TierRecord{TP: topic.TP(int32(p)), State: t.Restore.States[p]})
		}
	}
	if len(t.Assignment) == 0 {
		out = append(out, spreadGoals(im, topic, 0, plan.replicas)...)
	}
	return out
}

func newPartitionRecord(
	im *metadata.Image, minISR metadata.MinISR, t *metadata.Topic, number int32, replicas []event.NodeID,
) *metadata.PartitionRecord {
	s := initialPartitionState(im, minISR, t, number, replicas)
	r := &metadata.PartitionRecord{
		Partition: number, Topic: t.ID, Replicas: replicas, Leader: s.leader, LeaderEpoch: t.Copy.MinEpoch, ISR: s.isr,
		Directories: make([]event.UUID, len(replicas)),
	}
	if len(s.elr) > 0 {
		r.ELR = s.elr
	}
	for i, node := range replicas {
		r.Directories[i] = directoryOf(im.Broker(node))
	}
	return r
}

// directoryOf returns the directory for a new replica on b, or zero if b has several and chooses one itself.
func directoryOf(b *metadata.Broker) (id event.UUID) {
	if len(b.Directories) == 1 {
		return b.Directories[0]
	}
	return id
}
