package recovery

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// deletedTopic is a topic in the trash.
type deletedTopic struct {
	name, id string
	content  *topic
}

// createTopic creates a missing topic, or sometimes deletes one and creates it again.
func (m *machine) createTopic(a arguments) bool {
	s := m.primary
	if a.Variant == 7 {
		m.deleteTopic(a)
	}
	if s.model.topics[a.Topic] != nil {
		return false
	}
	var configs map[string]*string
	if a.Topic == compactedTopic {
		configs = map[string]*string{
			"cleanup.policy": new("compact,delete"), "segment.ms": new("500"), "min.cleanable.dirty.ratio": new("0.1"),
		}
	}
	m.retry("create "+a.Topic, func(ctx context.Context) error {
		_, err := s.admin.CreateTopic(ctx, partitions, -1, configs, a.Topic)
		return err
	})
	s.model.topics[a.Topic] = newTopic()
	m.expect(s, expectation{state: s.model})
	return true
}

// alterConfig changes a topic config, a group config or a cluster default. The values affect nothing.
func (m *machine) alterConfig(a arguments) bool {
	model := m.primary.model
	switch t := model.topics[a.Topic]; {
	case a.Client == 0 && t != nil:
		t.config = fmt.Sprint(500_000 + a.Percent)
		m.setConfig(kmsg.ConfigResourceTypeTopic, a.Topic, topicConfig, t.config)
	case a.Client == 1:
		model.configs[groupConfig] = fmt.Sprint(20_000 + a.Percent)
		m.setConfig(kmsg.ConfigResourceTypeGroupConfig, shareGroup, groupConfig, model.configs[groupConfig])
	default:
		model.configs[defaultConfig] = fmt.Sprint(86_400_000 + a.Percent)
		m.setConfig(kmsg.ConfigResourceTypeBroker, "", defaultConfig, model.configs[defaultConfig])
	}
	return true
}

func (m *machine) deleteRecords(a arguments) bool {
	s := m.primary
	t := s.model.topics[a.Topic]
	if t == nil || t.logs[a.Partition].start == t.logs[a.Partition].end {
		return false
	}
	log := t.logs[a.Partition]
	before := log.end
	if a.Variant >= 4 {
		before -= (log.end - log.start) * int64(a.Percent) / 100
	}
	m.log("  before offset %d", before)
	var offsets kadm.Offsets
	offsets.AddOffset(a.Topic, a.Partition, before, -1)
	m.retry("delete records", func(ctx context.Context) error {
		deleted, err := s.admin.DeleteRecords(ctx, offsets)
		return cmp.Or(err, deleted.Error())
	})
	t.deleteBefore(a.Partition, before)
	m.trimmed[a.Topic] = true
	m.consumer.mayFail = true
	return true
}

// shortenRetention sets retention.ms=1 until the topic is empty.
func (m *machine) shortenRetention(a arguments) bool {
	s := m.primary
	t := s.model.topics[a.Topic]
	// What such a log loses depends on its segments, which the model does not know.
	expiresInPart := func(log bounds) bool { return log.stable < log.end }
	if t == nil || len(t.records) == 0 || slices.ContainsFunc(t.logs[:], expiresInPart) || m.hasSkew(a.Topic) {
		return false
	}
	mirrored := m.mirror != nil && m.mirror.phase == running
	if mirrored {
		m.awaitMirror()
	}
	m.setConfig(kmsg.ConfigResourceTypeTopic, a.Topic, "retention.ms", "1")
	m.retry("see the records expire", func(context.Context) error {
		logs := m.readTopics(s, a.Topic)[a.Topic].logs
		hasRecords := func(log bounds) bool { return log.start < log.end }
		return target.Expect(!slices.ContainsFunc(logs[:], hasRecords), "the logs are %+v", logs)
	})
	corrected := fmt.Sprint(86_400_000 + m.steps)
	m.setConfig(kmsg.ConfigResourceTypeTopic, a.Topic, "retention.ms", corrected)
	if mirrored {
		m.awaitConfig(m.mirror.target, kmsg.ConfigResourceTypeTopic, a.Topic, "retention.ms", corrected)
	}
	clear(t.records)
	m.trimmed[a.Topic] = true
	m.consumer.mayFail = true
	return true
}

// hasSkew reports whether a topic of this name has ever had a wrong timestamp.
func (m *machine) hasSkew(name string) bool {
	for _, r := range m.records {
		if r.topic == name && r.skew != 0 {
			return true
		}
	}
	return false
}

func (m *machine) deleteTopic(a arguments) bool {
	s := m.primary
	t := s.model.topics[a.Topic]
	if t == nil {
		return false
	}
	s.trash = append(s.trash, deletedTopic{a.Topic, m.remove(s, a.Topic), t})
	if m.mirror != nil {
		m.mirror.replaced[a.Topic] = true
	}
	m.allowErrors()
	return true
}

// remove deletes a topic, if it exists, and returns its ID.
func (m *machine) remove(s *site, name string) string {
	var id [16]byte
	m.retry("delete "+name, func(ctx context.Context) error {
		topics, err := s.listTopics(ctx)
		listed, found := topics[name]
		if err != nil || !found {
			return err
		}
		id = listed.TopicID
		_, err = s.admin.DeleteTopic(ctx, name)
		return err
	})
	m.readID(s, name) // waits until the brokers agree
	m.log("  %s: deleted %s", s.name, name)
	for _, p := range m.allProducers() {
		if p.open == nil || p.last != s {
			continue
		}
		for _, r := range p.open.records {
			if r.topic == name {
				r.deletedWith = cmp.Or(r.deletedWith, s.model.topics[name])
			}
		}
	}
	delete(s.model.topics, name)
	m.replaced[name] = true
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// undelete brings a topic back, after deleting its successor.
func (m *machine) undelete(a arguments) bool {
	s := m.primary
	i := slices.IndexFunc(s.trash, func(d deletedTopic) bool { return d.name == a.Topic })
	if i < 0 {
		return false
	}
	deleted := s.trash[i]
	s.trash = slices.Delete(s.trash, i, i+1)
	m.deleteTopic(a)
	m.require(m.despiteAutoCreation(s, a, func() result {
		return m.run(s, "topic undelete %s --id=%s", a.Topic, deleted.id)
	}))
	s.model.topics[a.Topic] = deleted.content
	for _, r := range m.records {
		if r.deletedWith == deleted.content {
			r.deletedWith = nil
		}
	}
	return true
}

// despiteAutoCreation runs a command that brings a.Topic back. A busy client makes the cluster create it before.
func (m *machine) despiteAutoCreation(s *site, a arguments, command func() result) result {
	if !a.Busy {
		return command()
	}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &a.Topic}}, true
	m.retry("have "+a.Topic+" created", func(ctx context.Context) error {
		_, err := request.RequestWith(ctx, s.client)
		return cmp.Or(err, target.Expect(m.readID(s, a.Topic) != [16]byte{}, "it does not exist"))
	})
	m.counts.add(autoCreated)
	if s == m.primary && m.mirror != nil {
		m.mirror.replaced[a.Topic] = true
	}
	blocked := command()
	if blocked.Code != exitError {
		return blocked
	}
	m.remove(s, a.Topic)
	r := command()
	if r.Code != exitError {
		m.violate(notBlocked, "with an empty, automatically created topic, %s", blocked)
	}
	return r
}
