package metadata

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// API keys of the records of tiered storage, far above Kafka's.
const (
	keyTier  = 10_000
	keyPurge = 10_001
)

// TierRecord sets the state of a partition in remote storage. It changes no epoch.
type TierRecord struct {
	TP    event.TP
	State event.TierState
}

// PurgeRecord says whether a deleted topic may still have objects in remote storage. RemoveTopicRecord implies one
// with Pending set if any partition was ever tiered.
type PurgeRecord struct {
	Topic   event.UUID
	Pending bool
}

// Purges yields the deleted topics that may still have objects, by Topic.RemoteID.
func (im *Image) Purges() iter.Seq[event.UUID] { return im.purges.all() }

// IsPurging reports whether id is among Purges.
func (im *Image) IsPurging(id event.UUID) bool {
	_, found := im.purges.get(id)
	return found
}

// HasRemoteRecords reports whether any partition has records in remote storage. It visits all partitions.
func (im *Image) HasRemoteRecords() bool {
	for t := range im.StoredTopics() {
		for p := range t.partitions.all() {
			if p.Tier.Start < p.Tier.End {
				return true
			}
		}
	}
	return false
}

// Purger returns the broker that deletes the objects of Purges: the first unfenced one that holds data, or NoLeader.
func (im *Image) Purger() event.NodeID {
	for b := range im.Brokers() {
		if !b.Fenced && !b.ControllerOnly() {
			return b.Node
		}
	}
	return NoLeader
}

func (e *Edit) setTier(r *TierRecord) error {
	t, old := e.im.StoredPartition(r.TP)
	if old == nil || r.State.Version <= old.Tier.Version {
		return fmt.Errorf("tiered state %d is for an unknown partition %s, or is not its newest", r.State.Version, r.TP)
	}
	p := *old
	p.Tier = r.State
	e.putPartition(t, &p)
	return nil
}

func (e *Edit) setPurge(r *PurgeRecord) error {
	if t := e.im.StoredTopic(r.Topic); t != nil && t.RemoteID() == r.Topic {
		return fmt.Errorf("topic ID %s is purged, but still exists", r.Topic)
	}
	if r.Pending {
		e.im.purges.put(e.token, r.Topic, r.Topic)
	} else {
		e.im.purges.remove(e.token, r.Topic)
	}
	return nil
}

// tierLimits returns the effective tiered storage configs of a topic with the overrides in set.
func (s *Settings) tierLimits(set []event.ConfigEntry, total *event.TopicLimits) event.TierLimits {
	if on, _ := valueOf(set, RemoteEnable); on != "true" {
		return event.TierLimits{}
	}
	local := func(name string, total int64, deleted bool) int64 {
		if n := s.topicNumber(name, set); n != -2 {
			return n
		} else if !deleted {
			return -1
		}
		return total
	}
	return event.TierLimits{
		Enabled: true, CopyDisabled: s.topicText(RemoteCopyDisable, set) == "true",
		LocalBytes: local("local.retention.bytes", total.RetentionBytes, total.Deleted),
		LocalMs:    local("local.retention.ms", total.RetentionMs, total.Deleted),
		LagBytes:   s.topicNumber("remote.copy.lag.bytes", set), LagMs: s.topicNumber("remote.copy.lag.ms", set),
	}
}

// CheckTiering returns why a topic cannot go from the overrides before to those after, or "". The rules are Kafka's.
func (s *Settings) CheckTiering(topic string, before, after []event.ConfigEntry) string {
	was := s.topicText(RemoteEnable, before) == "true"
	if s.topicText(RemoteEnable, after) != "true" {
		if was && s.topicText(RemoteDeleteOnDisable, after) != "true" {
			return "Disabling " + RemoteEnable + " deletes the topic's remote records. To confirm that, also set " +
				RemoteDeleteOnDisable + "=true. To keep them readable, set " + RemoteCopyDisable + "=true instead."
		}
		return ""
	}
	policy := s.topicText("cleanup.policy", after)
	switch {
	case !was && s.String(RemoteURL) == "":
		return "Tiered storage is not configured: set " + RemoteURL + " on all brokers and controllers."
	case strings.Contains(policy, "compact") || InternalTopic(topic):
		return "Tiered storage does not support compacted topics: remove compact from cleanup.policy."
	}
	for _, unit := range [...]string{"bytes", "ms"} {
		local, total := s.topicNumber("local.retention."+unit, after), s.topicNumber("retention."+unit, after)
		lag, kept := s.topicNumber("remote.copy.lag."+unit, after), local
		if local == -2 {
			kept = total
		}
		switch {
		case kept >= 0 && lag > kept:
			return fmt.Sprintf("remote.copy.lag.%s (%d) must not exceed local retention (%d).", unit, lag, kept)
		case local == -2:
		case total >= 0 && (local == -1 || local > total):
			return fmt.Sprintf("local.retention.%s (%d) must not exceed retention.%[1]s (%[3]d).", unit, local, total)
		case local != max(total, -1) && s.topicText(RemoteCopyDisable, after) == "true":
			return fmt.Sprintf("With %s=true, local.retention.%s must be -2 or equal retention.%[2]s, because new "+
				"records exist only locally.", RemoteCopyDisable, unit)
		}
	}
	return ""
}

func (*TierRecord) apiKey() int16   { return keyTier }
func (*TierRecord) version() int16  { return 0 }
func (*PurgeRecord) apiKey() int16  { return keyPurge }
func (*PurgeRecord) version() int16 { return 0 }

func (t *TierRecord) encode(w *wire.Writer, _ int16) {
	w.UUID(t.TP.Topic)
	w.Int32(t.TP.Partition)
	w.Raw(t.State.AppendTo(nil))
	w.Tags()
}

func (t *TierRecord) decode(r *wire.Reader, _ int16) {
	t.TP = event.TP{Topic: r.UUID(), Partition: r.Int32()}
	var ok bool
	t.State, ok = event.DecodeTierState(r.Raw(event.TierStateSize))
	if !ok {
		r.Fail(errors.New("invalid tiered state"))
	}
	r.SkipTags()
}

func (p *PurgeRecord) encode(w *wire.Writer, _ int16) {
	w.UUID(p.Topic)
	w.Bool(p.Pending)
	w.Tags()
}

func (p *PurgeRecord) decode(r *wire.Reader, _ int16) {
	p.Topic, p.Pending = r.UUID(), r.Bool()
	r.SkipTags()
}
