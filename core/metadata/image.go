package metadata

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Image is the cluster metadata as of one log offset. It is immutable (M-2) and safe to share.
type Image struct {
	cluster    event.UUID
	offset     int64
	epoch      int32
	brokers    sorted[event.NodeID, *Broker]
	topics     sorted[event.UUID, *Topic]
	names      sorted[string, *Topic]
	trash      sorted[string, *Topic] // the deleted ones among topics, by TrashName
	normalized sorted[string, string] // normalized name to topic name, for collision checks
	configs    sorted[resource, []event.ConfigEntry]
	features   sorted[string, int16]
	level      event.Level // that of event.LevelFeature in features, which is read after every event
	nextPID    int64

	partitions   int // of all stored topics
	healingMoves int // partitions for which IsHealing is true
	leaderless   int // partitions without a leader
	quorumGoal   event.QuorumGoal
	copies       int // stored topics that have an origin

	credentials sorted[credentialKey, *CredentialRecord]
	accounts    sorted[string, Account]
	acls        sorted[event.ACL, *ACLRecord]
	aclIDs      sorted[event.UUID, *ACLRecord]
	purges      sorted[event.UUID, event.UUID]
	removedIDs  sorted[int32, int64] // see RemovedIDsRecord
	quotas      sorted[quotaKey, *QuotaRecord]
	mirrors     sorted[string, *Mirror]
	backup      event.BackupStatus

	stopping []event.NodeID // see WithStopping
}

// WithStopping returns im with the given brokers, and no others, marked as stopping: they have asked for a controlled
// shutdown, but are still active. No record holds that, so only the active controller's drafts have it. The image and
// those derived from it retain nodes.
func (im *Image) WithStopping(nodes []event.NodeID) *Image {
	if slices.Equal(im.stopping, nodes) {
		return im
	}
	marked := *im
	marked.stopping = nodes
	return &marked
}

// IsStopping reports whether WithStopping has marked broker n.
func (im *Image) IsStopping(n event.NodeID) bool { return slices.Contains(im.stopping, n) }

// resource identifies the topic or broker that a config belongs to.
type resource struct {
	kind int8
	name string
}

func compareResources(a, b resource) int {
	if a.kind != b.kind {
		return cmp.Compare(a.kind, b.kind)
	}
	return strings.Compare(a.name, b.name)
}

// Broker is one registered broker.
type Broker struct {
	Node                 event.NodeID
	Epoch                int64 // offset of the registration record
	Incarnation          event.UUID
	Endpoints            []event.Endpoint
	Features             []event.Feature
	Rack                 string
	Fenced               bool
	InControlledShutdown bool
	Directories          []event.UUID
	Offline              []event.UUID  // those of Directories that this incarnation cannot write to
	Slow                 bool          // it is degraded, so it leads only what no other can
	Layout               *event.Layout // nil if it registered none
}

// IsActive reports whether b is registered, not fenced and not in controlled shutdown. Only such a broker may become
// leader or join an ISR. b is nil for a broker that is not registered.
func (b *Broker) IsActive() bool { return b != nil && !b.Fenced && !b.InControlledShutdown }

// PeerAddress returns the inter-broker address that b registered, or "" if it has none.
func (b *Broker) PeerAddress() string {
	for _, e := range b.Endpoints {
		if e.Name == event.PeerListener {
			return event.Address(e.Host, e.Port)
		}
	}
	return ""
}

// Topic is one topic. Its partitions are numbered from 0 without a gap (M-5).
type Topic struct {
	ID         event.UUID
	Name       string        // a TrashName if the topic is deleted
	DeletedMs  int64         // when it was moved to the trash, in Unix milliseconds; otherwise 0
	Deleter    uint64        // the DeleterID of the principal that deleted it; 0 if unknown or not deleted
	firstName  string        // empty if the topic has never been deleted
	origin     *event.Origin // nil unless a mirror has written the topic
	Copy       event.CopyState
	fence      *event.Fence // nil unless a failback is in progress
	partitions sorted[int32, *Partition]

	autoCreated bool // see AutoCreatedRecord
}

// Partition holds a partition's replicas, leader and epochs.
type Partition struct {
	Number      int32
	Leader      event.NodeID // NoLeader for none
	LeaderEpoch int32
	// LeaderBrokerEpoch is the leader's broker epoch when LeaderEpoch was granted (REPL16), or -1 without a leader.
	LeaderBrokerEpoch int64
	PartitionEpoch    int32
	Replicas          []event.NodeID // in order of preference
	ISR               []event.NodeID
	Adding            []event.NodeID  // replicas being added by a reassignment
	Removing          []event.NodeID  // replicas to remove when it completes
	Cause             event.MoveCause // of the reassignment; the zero value without one
	SpreadGoal        int32           // the Image.Spread that self-healing restores; 0 for none
	Directories       []event.UUID    // aligned with Replicas; see ShardDirectory
	ELR               []event.NodeID  // eligible leader replicas, disjoint from ISR (KIP-966)
	LastELR           []event.NodeID
	Recovering        bool  // from an unclean election
	UncleanEpoch      int32 // the leader epoch that the last unclean election began, or 0
	Tier              event.TierState
	Truncation        event.Truncation // of the last failback
	Handover          event.Handover
	// AwaitsISR means that the ISR may have stopped cleanly with records that were acknowledged with acks=1, and that
	// the ELR lacks. Neither the ISR nor the ELR is empty then.
	AwaitsISR bool
	// Diverged lists the replicas that have committed records which the leader lacks, and so must not be deleted.
	Diverged []event.NodeID
}

// IsReassigning reports whether a reassignment is in progress.
func (p *Partition) IsReassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// replicationFactor returns the number of replicas, excluding those being added.
func (p *Partition) replicationFactor() int { return len(p.Replicas) - len(p.Adding) }

// New returns an empty image.
func New(cluster event.UUID) *Image {
	return &Image{
		cluster:    cluster,
		offset:     -1,
		epoch:      -1,
		brokers:    sorted[event.NodeID, *Broker]{cmp: cmp.Compare[event.NodeID]},
		topics:     sorted[event.UUID, *Topic]{cmp: event.UUID.Compare},
		names:      sorted[string, *Topic]{cmp: strings.Compare},
		trash:      sorted[string, *Topic]{cmp: strings.Compare},
		normalized: sorted[string, string]{cmp: strings.Compare},
		configs:    sorted[resource, []event.ConfigEntry]{cmp: compareResources},
		features:   sorted[string, int16]{cmp: strings.Compare},

		credentials: sorted[credentialKey, *CredentialRecord]{cmp: compareCredentials},
		accounts:    sorted[string, Account]{cmp: strings.Compare},
		acls:        sorted[event.ACL, *ACLRecord]{cmp: compareACLs},
		aclIDs:      sorted[event.UUID, *ACLRecord]{cmp: event.UUID.Compare},
		purges:      sorted[event.UUID, event.UUID]{cmp: event.UUID.Compare},
		removedIDs:  sorted[int32, int64]{cmp: cmp.Compare[int32]},
		quotas:      sorted[quotaKey, *QuotaRecord]{cmp: compareQuotas},
		mirrors:     sorted[string, *Mirror]{cmp: strings.Compare},
	}
}

// ClusterID returns the cluster ID in Kafka's base64 form.
func (im *Image) ClusterID() string { return IDString(im.cluster) }

// Offset is the offset of the last record in the image, -1 before the first.
func (im *Image) Offset() int64 { return im.offset }

// Epoch is the epoch of the metadata leader that wrote the last record, -1 before the first.
func (im *Image) Epoch() int32 { return im.epoch }

// NextProducerID returns the first unallocated producer ID.
func (im *Image) NextProducerID() int64 { return im.nextPID }

// Broker returns the registered broker with the given ID, or nil.
func (im *Image) Broker(id event.NodeID) *Broker {
	return getNumbered(&im.brokers, id)
}

// Brokers yields the registered brokers by id.
func (im *Image) Brokers() iter.Seq[*Broker] { return im.brokers.all() }

// BrokerCount counts the registered brokers.
func (im *Image) BrokerCount() int { return im.brokers.count }

// Topic returns the topic with the given ID, or nil if there is none or it is deleted.
func (im *Image) Topic(id event.UUID) *Topic {
	if t := im.StoredTopic(id); t != nil && !t.IsDeleted() {
		return t
	}
	return nil
}

// TopicNamed returns the topic with the given name, or nil.
func (im *Image) TopicNamed(name string) *Topic {
	t, _ := im.names.get(name)
	return t
}

// Colliding returns a topic name that differs from name only in '.' versus '_', or "". Such names collide in metrics.
func (im *Image) Colliding(name string) string {
	other, _ := im.normalized.get(normalizeName(name))
	if other == name {
		return ""
	}
	return other
}

// Topics yields the topics in name order.
func (im *Image) Topics() iter.Seq[*Topic] { return im.names.all() }

// ChangedTopics yields, in name order, the topic in before and the one in im for each name under which they may differ.
// Either may be nil. It is fast if one image is derived from the other.
func (im *Image) ChangedTopics(before *Image) iter.Seq2[*Topic, *Topic] {
	return differences(&before.names, &im.names)
}

// TopicCount counts the topics.
func (im *Image) TopicCount() int { return im.names.count }

// PartitionCount counts the partitions of all stored topics, including those in the trash.
func (im *Image) PartitionCount() int { return im.partitions }

// LeaderlessCount returns the number of partitions without a leader, including those of deleted topics.
func (im *Image) LeaderlessCount() int { return im.leaderless }

// Partition returns tp's topic and partition. Each is nil if it does not exist.
func (im *Image) Partition(tp event.TP) (*Topic, *Partition) {
	t := im.Topic(tp.Topic)
	if t == nil {
		return nil, nil
	}
	return t, t.Partition(tp.Partition)
}

// Configs returns a resource's overrides, sorted by key. The caller must not modify the slice.
func (im *Image) Configs(kind int8, name string) []event.ConfigEntry {
	c, _ := im.configs.get(resource{kind, name})
	return c
}

// FeatureLevel is the finalized level of a feature, 0 for none.
func (im *Image) FeatureLevel(name string) int16 {
	l, _ := im.features.get(name)
	return l
}

// Partition returns partition n, or nil.
func (t *Topic) Partition(n int32) *Partition {
	return getNumbered(&t.partitions, n)
}

// Partitions yields the partitions by number.
func (t *Topic) Partitions() iter.Seq[*Partition] { return t.partitions.all() }

// Count is the number of partitions.
func (t *Topic) Count() int32 { return int32(t.partitions.count) }

// ReplicationFactor is the number of replicas of partition 0; 0 for a topic without partitions.
func (t *Topic) ReplicationFactor() int16 {
	p := t.Partition(0)
	if p == nil {
		return 0
	}
	return int16(len(p.Replicas))
}
