package model

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// The actions of a round on a topic.
const (
	describeTopic = "read the configs of topic"
	createTopic   = "create topic"
	extendTopic   = "add partitions to topic"
	alterTopic    = "change the configs of topic"
)

// onSource selects the topics to mirror.
func (r *round) onSource(reply *event.MetadataReply) {
	if reply == nil {
		r.abort("cannot reach the source")
		return
	}
	if reply.ClusterID == r.image.ClusterID() {
		r.abort("mirror loop")
		return
	}
	r.source = reply
	for i := range reply.Topics {
		t := &reply.Topics[i]
		switch origin := originOf(r.image, t.Name); {
		case !r.def.owns(r.image, t.Name) && !r.selects(t):
		case origin.Mirror == r.def.name && origin.MirrorID == 0:
			r.notes.add("topic "+t.Name+" ", "has been promoted")
		case t.Code != event.CodeNone:
			r.problems.add("topic "+t.Name+":", t.Code.String())
		case t.ID.IsZero():
			r.problems.add("topic "+t.Name+" ", "has no ID")
		default:
			r.selected = append(r.selected, t)
			r.due[task{describeTopic, t.Name}] = nil
		}
	}
	for _, own := range r.def.topics(r.image) {
		if !slices.ContainsFunc(reply.Topics, func(t event.MetadataTopicReply) bool { return t.Name == own.Name }) {
			r.problems.add("topic "+own.Name+" ", "deleted from the source")
		}
	}
	if len(r.selected)+len(r.problems)+len(r.notes) == 0 {
		r.notes.add("no topic")
	}

	r.due[task{"read the checkpoints in", metadata.MirrorGroupPrefix + r.def.name}] = nil
	for _, b := range reply.Brokers {
		if r.def.groups() != "" {
			r.due[listTask(b.Node)] = nil
		}
	}
}

// selects reports whether the mirror's patterns select a topic that may be copied.
func (r *round) selects(t *event.MetadataTopicReply) bool {
	internal := t.Internal || metadata.InternalTopic(t.Name) || t.Name == "__remote_log_metadata" ||
		strings.HasPrefix(t.Name, "__canary")
	return (!internal || t.Name == metadata.SchemasTopic) && r.matches(r.def.configs[metadata.MirrorTopics], t.Name) &&
		!r.matches(r.def.configs[metadata.MirrorExclude], t.Name)
}

// copyOf returns the topic that mirrors one of the source, or nil.
func (r *round) copyOf(t *event.MetadataTopicReply) *metadata.Topic {
	if r.def.owns(r.image, t.Name) && originOf(r.image, t.Name).Topic == t.ID {
		return r.image.TopicNamed(t.Name)
	}
	return nil
}

func (r *round) onDescribe(req *event.DescribeConfigs) func(event.Body) {
	for _, resource := range req.Resources {
		r.perform(task{describeTopic, resource.Name}, req)
	}
	defaults := r.topicDefaults()
	return onResult(func(reply *event.DescribeConfigsReply) {
		if reply == nil {
			r.abort("cannot read the source's configs")
			return
		}
		for _, t := range r.selected {
			i := slices.IndexFunc(req.Resources, func(c event.ConfigResource) bool { return c.Name == t.Name })
			if i >= 0 && reply.Resources[i].Code != event.CodeNone {
				r.problems.add("topic "+t.Name+":", "cannot read its configs")
			} else if i >= 0 {
				r.planTopic(t, reply.Resources[i].Configs, defaults)
			}
		}
	})
}

// topicDefaults returns this cluster's default of each topic config.
func (b *broker) topicDefaults() configs {
	if b.defaultsOf != b.image {
		b.defaults, b.defaultsOf = configs{}, b.image
		for _, c := range b.settings().DescribeTopic(nil, nil, true) {
			b.defaults[c.Key] = c.Value
		}
	}
	return b.defaults
}

func valueIn(source []event.Config, key string) string {
	if i := slices.IndexFunc(source, func(c event.Config) bool { return c.Key == key }); i >= 0 {
		return source[i].Value
	}
	return ""
}

// planTopic decides what the round must do for a topic with the given configs at the source.
func (r *round) planTopic(t *event.MetadataTopicReply, source []event.Config, defaults configs) {
	subject, count := "topic "+t.Name, int32(len(t.Partitions))
	if r.image.SchemaValidation(t.Name) != (metadata.SchemaValidation{}) &&
		r.image.TopicNamed(metadata.SchemasTopic) == nil {
		r.notes.add(subject+" ", "validates schemas")
	}
	upstream, _ := metadata.ParseOrigin(valueIn(source, metadata.OriginConfig))
	switch own := r.copyOf(t); {
	case slices.Contains(upstream.Clusters, r.image.ClusterID()):
		r.problems.add(subject+":", "mirror loop")
	case own != nil:
		r.planChanges(own, count, source, defaults)
	case r.def.owns(r.image, t.Name):
		r.problems.add(subject+" ", "was recreated")
	case r.image.TopicNamed(t.Name) != nil:
		r.problems.add(subject+" ", "already exists")
	default:
		want := r.wantedConfigs(t.Name, source, defaults)
		want[metadata.OriginConfig] = metadata.Origin{
			Mirror: r.def.name, MirrorID: r.def.id, Topic: t.ID, CreatedMs: r.wall,
			Clusters: append(upstream.Clusters, r.source.ClusterID),
		}.String()
		r.due[task{createTopic, t.Name}] = func(req event.Body) {
			created, got := &req.(*event.CreateTopics).Topics[0], configs{}
			for _, entry := range created.Configs {
				got[entry.Key] = entry.Value
			}
			replicas := r.def.number(metadata.MirrorReplicas, -1)
			if created.Partitions != count || int64(created.Replicas) != replicas || !maps.Equal(got, want) {
				r.failf(property.MirrorRounds, "%v is created, expected %d partitions, %d replicas and %s", *created,
					count, replicas, want.String())
			}
		}
	}
}

// planChanges makes the changes due that give an existing copy count partitions and the source's configs.
func (r *round) planChanges(own *metadata.Topic, count int32, source []event.Config, defaults configs) {
	if count > own.Count() {
		r.due[task{extendTopic, own.Name}] = func(req event.Body) {
			if got := req.(*event.CreatePartitions).Topics[0].Count; got != count {
				r.failf(property.MirrorRounds, "topic %s gets %d partitions, but has %d at the source", own.Name, got,
					count)
			}
		}
	}
	got, want := configsOf(r.image, event.ResourceTopic, own.Name), r.wantedConfigs(own.Name, source, defaults)
	if !maps.Equal(got, want) {
		r.due[task{alterTopic, own.Name}] = func(req event.Body) {
			got.apply(req.(*event.AlterConfigs).Resources[0].Ops)
			if !maps.Equal(got, want) {
				r.failf(property.MirrorRounds, "topic %s gets the configs %s, expected %s", own.Name, got.String(),
					want.String())
			}
		}
	}
}

// isLocalConfig reports whether the target keeps its own value of a topic config.
func isLocalConfig(key string) bool {
	return key == "min.insync.replicas" || key == "unclean.leader.election.enable" || key == "deletion.protection" ||
		key == metadata.OriginConfig || strings.HasSuffix(key, ".replication.throttled.replicas") ||
		strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.")
}

// wantedConfigs returns the configs that must be set for a copy, and adds a note for each that it cannot adopt.
func (r *round) wantedConfigs(topic string, source []event.Config, defaults configs) configs {
	want, settings := configsOf(r.image, event.ResourceTopic, topic), r.settings()
	for _, c := range source {
		fallback, known := defaults[c.Key]
		chosen := c.Source == event.SourceTopic
		if isLocalConfig(c.Key) || !known && !chosen {
			continue
		}
		value, code := c.Value, event.CodeNone
		if c.Key == "max.message.bytes" && (configs{c.Key: value}).number(c.Key, 0) > settings.LargestBatch() {
			value = strconv.FormatInt(settings.LargestBatch(), 10)
			r.notes.add("topic "+topic+":", c.Key+" is "+value)
		}
		if !known || value != fallback {
			value, code, _ = metadata.ParseTopicConfig(event.ConfigEntry{Key: c.Key, Value: value}, settings)
		}
		switch {
		case code != event.CodeNone:
			r.notes.add("topic "+topic+":", c.Key+" is not copied")
		case chosen || value != fallback:
			want[c.Key] = value
		default:
			delete(want, c.Key)
		}
	}

	// The tiering of the source gives only initial values.
	if _, decided := want[metadata.RemoteEnable]; decided || valueIn(source, metadata.RemoteEnable) != "true" {
		return want
	}
	if settings.String(metadata.RemoteURL) == "" {
		r.notes.add("topic "+topic+" ", "is tiered at the source")
		return want
	}
	want[metadata.RemoteEnable] = "true"
	for _, key := range [...]string{"local.retention.bytes", "local.retention.ms"} {
		if value := valueIn(source, key); value != "" && value != "-2" && defaults[key] == "-2" {
			want[key] = want.text(key, value)
		}
	}
	return want
}

// onControllerRequest checks a request of the round to the controller, and returns the continuation for its response.
func (r *round) onControllerRequest(body event.Body) func(event.Body) {
	var t task
	switch req := body.(type) {
	case *event.CreateTopics:
		t = task{createTopic, req.Topics[0].Name}
	case *event.CreatePartitions:
		t = task{extendTopic, req.Topics[0].Name}
	case *event.AlterConfigs:
		change := &req.Resources[0]
		if change.Type == event.ResourceMirror && change.Name == r.def.name && r.inFlight == 0 {
			r.stored = change.Ops
			return func(event.Body) { r.end() }
		}
		t = task{alterTopic, change.Name}
	default:
		t = task{"send", pretty.Name(body)}
	}
	r.perform(t, body)
	return r.await(func(reply event.Body) {
		if firstCode(reply) == event.CodeNone {
			r.changedTopic = true
		} else {
			r.problems.add("topic " + t.subject + ": cannot ")
		}
	})
}
