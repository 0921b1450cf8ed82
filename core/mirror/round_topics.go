package mirror

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	// topicsPerRequest limits the topics whose configs are read at once.
	topicsPerRequest = 50
	controllerWaitMs = 10_000
)

// readSource selects the topics to mirror. A topic that is already mirrored stays selected.
func (r *round) readSource() {
	l := r.link
	ask(r, "reach the source", l.source(event.NoNode, &event.Metadata{All: true}), func(reply *event.MetadataReply) {
		im := l.m.image
		r.cluster = reply
		if reply.ClusterID == im.ClusterID() {
			r.abort("mirror loop: the source is this cluster")
			return
		}
		l.m.out.Touch(len(reply.Topics))
		listed := map[string]bool{}
		for i := range reply.Topics {
			t := &reply.Topics[i]
			listed[t.Name] = true
			switch {
			case !r.owns(t.Name) && (isInternal(t) || !l.rounds.topics(t.Name)):
			case r.hasPromoted(t.Name):
				r.note("topic %s has been promoted, so it is no longer copied", t.Name)
			case t.Code != event.CodeNone:
				r.problem("topic %s: %s", t.Name, describe(t.Code))
			case t.ID.IsZero():
				r.problem("topic %s has no ID: the source must be Apache Kafka 3.1 or later", t.Name)
			default:
				r.topics = append(r.topics, t)
			}
		}
		for _, t := range im.TopicsOf(&l.Mirror) {
			if !listed[t.Name] {
				r.problem("topic %s has been deleted from the source, or the mirror's user may not describe it", t.Name)
			}
		}
		if len(r.topics)+len(r.problems)+len(r.notes) == 0 {
			r.note("no topic that the mirror's user may describe matches %s", l.Topics)
		}
	})
}

// isInternal reports whether a topic holds state that has no meaning in another cluster.
func isInternal(t *event.MetadataTopicReply) bool {
	return t.Name != metadata.SchemasTopic &&
		(t.Internal || metadata.InternalTopic(t.Name) || t.Name == "__remote_log_metadata")
}

// owns reports whether this mirror has created the named topic.
func (r *round) owns(topic string) bool {
	o, _ := r.link.m.image.Origin(topic)
	return o.Mirror == r.link.Name && o.MirrorID == r.link.ID
}

// hasPromoted reports whether the named topic was promoted without the rest of this mirror.
func (r *round) hasPromoted(topic string) bool {
	o, _ := r.link.m.image.Origin(topic)
	return o.Mirror == r.link.Name && o.MirrorID == 0
}

// copyOf returns the topic that mirrors t, or nil.
func (r *round) copyOf(t *event.MetadataTopicReply) *metadata.Topic {
	im := r.link.m.image
	if o, _ := im.Origin(t.Name); r.owns(t.Name) && o.Topic == t.ID {
		return im.TopicNamed(t.Name)
	}
	return nil
}

// syncTopics creates topics and partitions, and copies configs.
func (r *round) syncTopics() {
	defaults := map[string]string{}
	for _, c := range r.link.m.settings.DescribeTopic(nil, nil, true) {
		defaults[c.Key] = c.Value
	}
	for chunk := range slices.Chunk(r.topics, topicsPerRequest) {
		req := &event.DescribeConfigs{}
		for _, t := range chunk {
			req.Resources = append(req.Resources, event.ConfigResource{Type: event.ResourceTopic, Name: t.Name})
		}
		ask(r, "read the source's configs", r.link.source(event.NoNode, req), func(d *event.DescribeConfigsReply) {
			for i, t := range chunk {
				if found := &d.Resources[i]; found.Code == event.CodeNone {
					r.syncTopic(t, found.Configs, defaults)
				} else {
					r.problem("topic %s: cannot read its configs: %s", t.Name, describe(found.Code))
				}
			}
		})
	}
}

func (r *round) syncTopic(t *event.MetadataTopicReply, configs []event.Config, defaults map[string]string) {
	l, im := r.link, r.link.m.image
	l.m.out.Touch(len(configs))
	upstream, _ := metadata.ParseOrigin(valueOf(configs, metadata.OriginConfig)) // zero unless the source is a copy
	if im.SchemaValidation(t.Name) != (metadata.SchemaValidation{}) && im.TopicNamed(metadata.SchemasTopic) == nil {
		r.note("topic %s validates schemas, but this cluster has none: mirror %s too, or register them",
			t.Name, metadata.SchemasTopic)
	}
	switch local := r.copyOf(t); {
	case slices.Contains(upstream.Clusters, im.ClusterID()):
		r.problem("topic %s: mirror loop: the source copies it from this cluster, with mirror %s",
			t.Name, upstream.Mirror)
	case local != nil:
		r.alterTopic(t, local, r.configOps(t.Name, configs, defaults))
	case r.owns(t.Name):
		r.problem("topic %s was recreated at the source: delete it here to copy the new one", t.Name)
	case im.TopicNamed(t.Name) != nil:
		r.problem("topic %s already exists in this cluster: delete it here, or exclude it from the mirror", t.Name)
	default:
		r.createTopic(t, r.configOps(t.Name, configs, defaults), metadata.Origin{
			Mirror: l.Name, MirrorID: l.ID, Topic: t.ID, CreatedMs: l.m.wall,
			Clusters: append(upstream.Clusters, r.cluster.ClusterID),
		})
	}
}

// valueOf returns the value of a config, or "".
func valueOf(configs []event.Config, key string) string {
	if i := slices.IndexFunc(configs, func(c event.Config) bool { return c.Key == key }); i >= 0 {
		return configs[i].Value
	}
	return ""
}

// isLocal reports whether a topic config describes the cluster rather than the records.
func isLocal(key string) bool {
	switch key {
	case "min.insync.replicas", metadata.UncleanElection, metadata.LeaderThrottledReplicas,
		metadata.FollowerThrottledReplicas, metadata.OriginConfig:
		return true
	}
	return strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.")
}

// configOps returns the changes that give a topic the effective configs of its source. A default of the source counts
// too if this cluster has another, because a shorter retention here would delete records.
func (r *round) configOps(topic string, source []event.Config, defaults map[string]string) (ops []event.ConfigOp) {
	m := r.link.m
	set := m.image.Configs(event.ResourceTopic, topic)
	for _, c := range source {
		explicit := c.Source == event.SourceTopic
		fallback, known := defaults[c.Key]
		if isLocal(c.Key) || !known && !explicit {
			continue
		}
		if c.Key == "max.message.bytes" {
			c.Value = r.limitBatchSize(topic, c.Value)
		}
		value, code, reason := fallback, event.CodeNone, ""
		if c.Value != fallback || !known {
			value, code, reason = metadata.ParseTopicConfig(event.ConfigEntry{Key: c.Key, Value: c.Value}, m.settings)
		}
		i := slices.IndexFunc(set, func(e event.ConfigEntry) bool { return e.Key == c.Key })
		switch wanted := explicit || value != fallback; {
		case code != event.CodeNone:
			r.note("topic %s: %s is not copied: %s", topic, c.Key, reason)
		case wanted && (i < 0 || set[i].Value != value):
			ops = append(ops, event.ConfigOp{Key: c.Key, Value: value})
		case !wanted && i >= 0:
			ops = append(ops, event.ConfigOp{Op: event.ConfigDelete, Key: c.Key})
		}
	}
	return append(ops, r.tierOps(topic, source, defaults)...)
}

// limitBatchSize returns the value of max.message.bytes that is closest to the source's. With the default instead,
// producers would fail after a promotion.
func (r *round) limitBatchSize(topic, value string) string {
	limit := r.link.m.settings.LargestBatch()
	if n, err := strconv.ParseInt(value, 10, 64); err != nil || n <= limit {
		return value
	}
	r.note("topic %s: max.message.bytes is %d here, the highest possible value, instead of %s", topic, limit, value)
	return strconv.FormatInt(limit, 10)
}

// tierOps returns the changes that tier the copy of a tiered topic, whose history may not fit on local disks. They are
// only initial values: once the copy has remote.storage.enable, its tiered storage configs are the operator's.
func (r *round) tierOps(topic string, source []event.Config, defaults map[string]string) (ops []event.ConfigOp) {
	m := r.link.m
	isSet := func(key string) bool {
		return slices.ContainsFunc(m.image.Configs(event.ResourceTopic, topic), func(e event.ConfigEntry) bool {
			return e.Key == key
		})
	}
	if valueOf(source, metadata.RemoteEnable) != "true" || isSet(metadata.RemoteEnable) {
		return nil
	}
	if m.settings.String(metadata.RemoteURL) == "" {
		r.note("topic %s is tiered at the source, but all of it is on local disks here: this cluster has no %s",
			topic, metadata.RemoteURL)
		return nil
	}
	const followsTotal = "-2"
	for _, key := range [...]string{"local.retention.bytes", "local.retention.ms"} {
		if value := valueOf(source, key); value != "" && value != followsTotal && defaults[key] == followsTotal &&
			!isSet(key) {
			ops = append(ops, event.ConfigOp{Key: key, Value: value})
		}
	}
	return append(ops, event.ConfigOp{Key: metadata.RemoteEnable, Value: "true"})
}

func (r *round) createTopic(t *event.MetadataTopicReply, ops []event.ConfigOp, origin metadata.Origin) {
	create := event.CreateTopic{Name: t.Name, Partitions: int32(len(t.Partitions)), Replicas: r.link.Replicas}
	for _, op := range append(ops, event.ConfigOp{Key: metadata.OriginConfig, Value: origin.String()}) {
		create.Configs = append(create.Configs, event.ConfigEntry{Key: op.Key, Value: op.Value})
	}
	req := &event.CreateTopics{Topics: []event.CreateTopic{create}, TimeoutMs: controllerWaitMs}
	submit(r, req, func(reply *event.CreateTopicsReply) {
		r.checkChange(t.Name, "create it", reply.Topics[0].Code, reply.Topics[0].Reason)
	})
}

func (r *round) alterTopic(t *event.MetadataTopicReply, local *metadata.Topic, ops []event.ConfigOp) {
	if count := int32(len(t.Partitions)); count > local.Count() {
		submit(r, &event.CreatePartitions{
			Topics: []event.CreatePartitionsTopic{{Name: t.Name, Count: count}}, TimeoutMs: controllerWaitMs,
		}, func(reply *event.CreatePartitionsReply) {
			r.checkChange(t.Name, "add partitions", reply.Topics[0].Code, reply.Topics[0].Reason)
		})
	}
	if len(ops) > 0 {
		submit(r, &event.AlterConfigs{
			Resources: []event.ConfigAlteration{{Type: event.ResourceTopic, Name: t.Name, Ops: ops}},
		}, func(reply *event.AlterConfigsReply) {
			r.checkChange(t.Name, "change its configs", reply.Resources[0].Code, reply.Resources[0].Reason)
		})
	}
}

func (r *round) checkChange(topic, action string, code event.Code, reason string) {
	if code == event.CodeNone {
		r.hurry = true
	} else {
		r.problem("topic %s: cannot %s: %s", topic, action, cmp.Or(reason, describe(code)))
	}
}
