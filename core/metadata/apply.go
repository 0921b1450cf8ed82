package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Edit builds a new Image from an existing one, using copy-on-write.
type Edit struct {
	im      *Image
	token   *token
	touched []event.TP
	removed []event.TP
}

// Edit starts an edit based on im, which is not modified.
func (im *Image) Edit() *Edit { return &Edit{im: new(*im), token: new(token)} }

// Image returns the resulting image. No records may be applied afterwards.
func (e *Edit) Image() *Image {
	e.token = nil
	return e.im
}

// Touched returns the existing partitions that were created, changed or reconfigured, sorted and without duplicates.
func (e *Edit) Touched() []event.TP {
	tps := slices.Clone(e.touched)
	slices.SortFunc(tps, event.TP.Compare)
	tps = slices.Compact(tps)
	return slices.DeleteFunc(tps, func(tp event.TP) bool { return e.im.StoredTopic(tp.Topic) == nil })
}

// Removed returns the partitions of the topics that are no longer stored, sorted.
func (e *Edit) Removed() []event.TP {
	tps := slices.Clone(e.removed)
	slices.SortFunc(tps, event.TP.Compare)
	return tps
}

// Advance moves the image's offset and epoch without applying a record, for example past a control batch.
func (e *Edit) Advance(offset int64, epoch int32) {
	if e.token == nil {
		invariant.Violated("M-2: a record is applied to a frozen image")
	}
	if offset <= e.im.offset {
		invariant.Violated("M-1: offset %d applied after offset %d", offset, e.im.offset)
	}
	if epoch < e.im.epoch {
		invariant.Violated("M-4: metadata epoch decreases from %d to %d", e.im.epoch, epoch)
	}
	e.im.offset, e.im.epoch = offset, epoch
}

// Apply applies the record at the given offset and metadata epoch. An error means that the record is inconsistent
// with the image (M-3). The edit is then unusable, and the broker must stop.
func (e *Edit) Apply(offset int64, epoch int32, r Record) error {
	e.Advance(offset, epoch)
	err := e.apply(r)
	if err != nil {
		return fmt.Errorf("cannot apply metadata record at offset %d: %w", offset, err)
	}
	return nil
}

func (e *Edit) apply(r Record) error {
	if config, ok := r.(*ConfigRecord); ok {
		r = convertConfig(e.im, config)
	}
	switch r := r.(type) {
	case *RegisterBrokerRecord:
		return e.registerBroker(r)
	case *UnregisterBrokerRecord:
		return e.unregisterBroker(r)
	case *BrokerRegistrationChangeRecord:
		return e.changeBroker(r)
	case *TopicRecord:
		return e.createTopic(r)
	case *RemoveTopicRecord:
		return e.removeTopic(r)
	case *AutoCreatedRecord:
		return e.markAutoCreated(r)
	case *TopicNameRecord:
		return e.renameTopic(r)
	case *PartitionRecord:
		return e.createPartition(r)
	case *PartitionChangeRecord:
		return e.changePartition(r)
	case *ConfigRecord:
		return e.setConfig(r)
	case *FeatureLevelRecord:
		return e.setFeature(r)
	case *ProducerIDsRecord:
		return e.advanceProducerIDs(r)
	case *CredentialRecord:
		return e.setCredential(r)
	case *RemoveCredentialRecord:
		return e.removeCredential(r)
	case *ACLRecord:
		return e.addACL(r)
	case *RemoveACLRecord:
		return e.removeACL(r)
	case *QuotaRecord:
		return e.setQuota(r)
	case *MirrorRecord:
		return e.changeMirror(r)
	case *FenceRecord:
		return e.setFence(r)
	case *OriginRecord:
		return e.setOrigin(r)
	case *BackupRecord:
		e.im.backup = event.BackupStatus(*r)
		return nil
	case *TierRecord:
		return e.setTier(r)
	case *PurgeRecord:
		return e.setPurge(r)
	case *NoOpRecord, *TestRecord:
		return nil
	}
	return fmt.Errorf("record of type %T is unknown", r)
}

func (e *Edit) setConfig(r *ConfigRecord) error {
	var table []ConfigDef
	switch r.Type {
	case event.ResourceTopic:
		table = topicConfigs
		t := cmp.Or(e.im.TopicNamed(r.Name), e.im.DeletedTopic(r.Name))
		if t == nil {
			return fmt.Errorf("configuration %q refers to unknown topic %q", r.Key, r.Name)
		}
		e.touch(t)
	case event.ResourceGroup: // the valid ranges depend on the controller's settings
	case event.ResourceClientMetrics:
		table = ClientMetricsConfigs()
	case event.ResourceBroker: // broker configs are topic defaults
		table = brokerTable
		for t := range e.im.StoredTopics() {
			e.touch(t)
		}
	default:
		return fmt.Errorf("configuration %q has unsupported resource type %d", r.Key, r.Type)
	}
	value := r.Value
	if d := findConfig(table, r.Key); d != nil && !r.Null {
		var reason string
		value, reason = d.Parse(r.Value)
		if reason != "" {
			return errors.New(reason) // guessing a value, such as a retention time, could delete data
		}
	}
	key := resource{r.Type, r.Name}
	old, _ := e.im.configs.get(key)
	next := WithConfig(old, event.ConfigEntry{Key: r.Key, Value: value, Null: r.Null})
	if len(next) == 0 {
		e.im.configs.remove(e.token, key)
		return nil
	}
	e.im.configs.put(e.token, key, next)
	return nil
}

// WithConfig returns a copy of set, which is sorted by key, in which entry is set, or deleted if it is Null.
func WithConfig(set []event.ConfigEntry, entry event.ConfigEntry) []event.ConfigEntry {
	i, found := slices.BinarySearchFunc(set, entry.Key, func(c event.ConfigEntry, k string) int {
		return strings.Compare(c.Key, k)
	})
	next := slices.Clone(set)
	if found {
		next = slices.Delete(next, i, i+1)
	}
	if entry.Null {
		return next
	}
	return slices.Insert(next, i, entry)
}

// touch marks every partition of t as changed.
func (e *Edit) touch(t *Topic) {
	for p := range t.Partitions() {
		e.touched = append(e.touched, event.TP{Topic: t.ID, Partition: p.Number})
	}
}

func (e *Edit) setFeature(r *FeatureLevelRecord) error {
	if r.Level < 0 {
		return fmt.Errorf("feature %q has negative level %d", r.Name, r.Level)
	}
	if r.Name == event.LevelFeature {
		e.im.level = event.Level(r.Level)
		for t := range e.im.StoredTopics() { // assignments carry the level
			e.touch(t)
		}
	}
	if r.Level == 0 {
		e.im.features.remove(e.token, r.Name)
		return nil
	}
	e.im.features.put(e.token, r.Name, r.Level)
	return nil
}

func (e *Edit) advanceProducerIDs(r *ProducerIDsRecord) error {
	if r.Next <= e.im.nextPID {
		return fmt.Errorf("next producer ID must increase, but goes from %d to %d", e.im.nextPID, r.Next)
	}
	e.im.nextPID = r.Next
	return nil
}
