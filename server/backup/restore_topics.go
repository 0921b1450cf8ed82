package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/admin/process"
)

// mirrorPrefix starts the name of a restore's mirror.
const mirrorPrefix = "restore-"

// ErrNotEmpty is wrapped by the error for a cluster that has topics which a restore would need or mix with.
var ErrNotEmpty = errors.New("nothing was changed")

// targetTopic is a topic that is being restored.
type targetTopic struct {
	source   *backup.Topic
	name     string
	replicas int
	configs  map[string]string
	defaults map[string]string // the values that the cluster would give it
	replays  []*backup.Replay  // by partition

	otherPolicies []string // see notePolicies
}

// restoreMirror is the mirror of a restore, as a broker describes it.
type restoreMirror struct {
	metadata.Mirror                       // its State is "" if the mirror does not exist
	topicIDs        map[string]event.UUID // of the topics that it has created, by name
}

// describeMirrors returns the named mirror if it exists, or all mirrors if name is empty.
func describeMirrors(ctx context.Context, c Cluster, name string) (list []restoreMirror, _ error) {
	reply, err := admin.Call[*event.DescribeMirrorsReply](ctx, c.Client, &event.DescribeMirrors{Mirror: name})
	if errors.Is(err, kerr.ResourceNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, d := range reply.Mirrors {
		m := restoreMirror{metadata.NewMirror(d.Name, d.Definition), map[string]event.UUID{}}
		for _, t := range d.Topics {
			m.topicIDs[t.Name] = t.ID
		}
		list = append(list, m)
	}
	return list, nil
}

func (c Cluster) mirrors() mirrors.Client { return mirrors.Client{Kafka: c.Client, Timeout: c.Timeout} }

func describeMirror(ctx context.Context, c Cluster, name string) (restoreMirror, error) {
	list, err := describeMirrors(ctx, c, name)
	if len(list) == 0 {
		return restoreMirror{}, err
	}
	return list[0], nil
}

func deleteMirror(ctx context.Context, c Cluster, name string) error {
	err := c.mirrors().DeleteDefinition(ctx, name)
	if errors.Is(err, mirrors.ErrNotFound) {
		return nil
	}
	return err
}

// checkTarget checks that the cluster can take the topics, and chooses their replicas and configs. It returns the state
// of the restore's mirror, or "" unless an earlier run has created it.
func (x *restoration) checkTarget(ctx context.Context) (state string, err error) {
	var view *kmsg.MetadataResponse
	var mirror restoreMirror
	err = x.repository.retry(ctx, x.cluster, func(ctx context.Context) (err error) {
		view, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, x.cluster.Client)
		if err == nil {
			mirror, err = describeMirror(ctx, x.cluster, x.mirror)
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("read the cluster's topics and mirrors: %w", err)
	}
	if err := x.hideAutoCreated(ctx, view, mirror.State != ""); err != nil {
		return "", err
	}
	if err := x.checkEmpty(view, &mirror); err != nil {
		return "", err
	}
	return mirror.State, inParallel(ctx, x.topics, func(ctx context.Context, t *targetTopic) error {
		t.replicas = cmp.Or(x.options.Replicas, max(min(t.source.Replicas, len(view.Brokers)), 1))
		t.configs = map[string]string{}
		maps.Copy(t.configs, t.source.Configs)
		if limit, raised := t.source.RetentionLimit(); raised {
			t.configs[backup.RetentionBytes] = strconv.FormatInt(limit, 10)
		}
		if t.name != metadata.SchemasTopic {
			maps.Copy(t.configs, x.options.Configs)
		}
		if _, exists := mirror.topicIDs[t.name]; exists {
			return nil
		}
		err := x.repository.retry(ctx, x.cluster, func(ctx context.Context) error { return x.checkConfigs(ctx, t) })
		if err != nil {
			return fmt.Errorf("topic %s cannot be created: %w\nChange it with --as, --config or --replicas",
				t.name, err)
		}
		return nil
	})
}

func (x *restoration) checkEmpty(view *kmsg.MetadataResponse, mirror *restoreMirror) error {
	var existing []string
	for _, t := range view.Topics {
		name := *t.Topic
		_, isOwn := mirror.topicIDs[name]
		mustBeEmpty := len(x.options.Topics) == 0 && mirror.State == "" && !metadata.IsCoordinatorTopic(name)
		if !isOwn && (x.needsName(name) || mustBeEmpty) {
			existing = append(existing, name)
		}
	}
	if len(existing) == 0 {
		return nil
	}
	slices.Sort(existing)
	names := strings.Join(existing[:min(len(existing), 5)], ", ")
	const other = "If an unfinished restore has created them, repeat it with the same arguments, or use --cancel"
	if len(x.options.Topics) == 0 {
		return fmt.Errorf("the cluster is not empty: it has %d topic(s), such as %s; %w\nName the topics to restore, "+
			"or use an empty cluster. %s", len(existing), names, ErrNotEmpty, other)
	}
	return fmt.Errorf("%d of the topics already exist, such as %s; %w\nChoose another name with --as. %s",
		len(existing), names, ErrNotEmpty, other)
}

// checkConfigs asks whether t can be created, and pins the configs that have other defaults here.
func (x *restoration) checkConfigs(ctx context.Context, t *targetTopic) error {
	created, err := x.validateTopic(ctx, t)
	if err != nil {
		return err
	}
	t.defaults = map[string]string{}
	for _, c := range created.Configs {
		if c.Value != nil {
			t.defaults[c.Name] = *c.Value
		}
	}
	pinned := x.pinInherited(t, created.Configs)
	x.listImplicit(t)
	if pinned {
		_, err = x.validateTopic(ctx, t)
	}
	return err
}

func (x *restoration) validateTopic(ctx context.Context, t *targetTopic) (*kmsg.CreateTopicsResponseTopic, error) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: t.name, NumPartitions: int32(len(t.source.Logs)), ReplicationFactor: int16(t.replicas),
	}
	for _, key := range slices.Sorted(maps.Keys(t.configs)) {
		topic.Configs = append(topic.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(t.configs[key])})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.ValidateOnly = []kmsg.CreateTopicsRequestTopic{topic}, true
	resp, err := req.RequestWith(ctx, x.cluster.Client)
	if err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
		// An automatically created topic has the name until the restore replaces it.
		req.Topics[0].Topic = fmt.Sprintf("%.200s-%s", t.name, x.mirror)
		resp, err = req.RequestWith(ctx, x.cluster.Client)
	}
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 {
		return nil, fmt.Errorf("the response to CreateTopics has %d results", len(resp.Topics))
	}
	return &resp.Topics[0], admin.ResponseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// restoreTopics creates and fills the topics, commits the groups' offsets, and makes the topics writable.
func (x *restoration) restoreTopics(ctx context.Context) error {
	if err := x.purgeReplaced(ctx); err != nil {
		return err
	}
	if err := x.setConfigs(ctx, []configResource{x.topicDefaults()}, false); err != nil {
		return err
	}
	mirror, err := x.openMirror(ctx)
	if err != nil {
		return err
	}
	if err := x.setConfigs(ctx, x.configs, false); err != nil {
		return err
	}
	if err := x.appendLogs(ctx, &mirror); err != nil {
		return err
	}
	if err := x.commitOffsets(ctx, &mirror); err != nil {
		return err
	}
	for _, t := range x.topics {
		if err := x.protect(ctx, t); err != nil {
			return err
		}
	}
	client := x.cluster.mirrors()
	return x.repository.retry(ctx, x.cluster, func(ctx context.Context) error {
		return client.PromoteNow(ctx, x.mirror)
	})
}

// errNotVisible is a failure to retry: a change is committed, but the broker that was asked has not applied it.
var errNotVisible = errors.New("a broker does not have the restore's mirror or topics yet")

// openMirror creates the mirror and those of its topics that do not exist.
func (x *restoration) openMirror(ctx context.Context) (mirror restoreMirror, err error) {
	client := x.cluster.mirrors()
	ensure := func(exists func() bool, create func(context.Context) error) error {
		return x.repository.retry(ctx, x.cluster, func(ctx context.Context) (err error) {
			mirror, err = describeMirror(ctx, x.cluster, x.mirror)
			if err != nil || exists() {
				return err
			}
			return create(ctx)
		})
	}
	err = ensure(func() bool { return mirror.State != "" }, func(ctx context.Context) error {
		return client.Create(ctx, &event.CreateMirror{Mirror: x.mirror, State: metadata.MirrorRestoring})
	})
	if err == nil || errors.Is(err, kerr.DuplicateResource) { // An attempt that timed out may have created it.
		err = ensure(func() bool { return mirror.State != "" }, func(context.Context) error { return errNotVisible })
	}
	if err != nil {
		return mirror, fmt.Errorf("create mirror %s: %w", x.mirror, err)
	}

	err = inParallel(ctx, x.topics, func(ctx context.Context, t *targetTopic) error {
		return x.addTopic(ctx, &mirror, t)
	})
	if err != nil {
		return mirror, err
	}
	err = ensure(func() bool { return len(mirror.topicIDs) == len(x.topics) }, func(context.Context) error {
		return fmt.Errorf("%w, or another client has created one of them", errNotVisible)
	})
	return mirror, err
}

// addTopic creates t as a topic of the mirror, unless that has it.
func (x *restoration) addTopic(ctx context.Context, mirror *restoreMirror, t *targetTopic) error {
	if _, exists := mirror.topicIDs[t.name]; exists {
		return nil
	}
	origin := event.Origin{
		Mirror: x.mirror, MirrorID: mirror.ID, Clusters: []string{x.manifest.Snapshot.Cluster}, Topic: t.source.ID,
		CreatedMs: process.Now(ctx).UnixMilli(),
	}
	for _, l := range t.source.Logs {
		origin.SourceEpoch = max(origin.SourceEpoch, l.Epoch)
	}
	op := &event.CreateMirrorTopic{
		Name: t.name, Partitions: int32(len(t.source.Logs)), Replicas: int16(t.replicas), Origin: origin,
		Renamed: t.name != t.source.Name,
	}
	for _, key := range slices.Sorted(maps.Keys(t.configs)) {
		if key != metadata.DeletionProtection { // It would refuse the DeleteRecords that sets a log start offset.
			op.Configs = append(op.Configs, event.ConfigEntry{Key: key, Value: t.configs[key]})
		}
	}
	err := x.repository.retry(ctx, x.cluster, func(ctx context.Context) error {
		err := admin.CreateOrReplace(ctx, x.cluster.Client, t.name, false, func(replace event.UUID) error {
			op.Replace = replace
			return admin.Do(ctx, x.cluster.Client, op)
		})
		if errors.Is(err, kerr.ResourceNotFound) {
			return errNotVisible
		}
		return err
	})
	// An attempt that timed out may have created it. Otherwise it is not the mirror's, which openMirror detects.
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", t.name, err)
	}
	return nil
}

// commitOffsets commits the offsets of each group, as the mirror.
func (x *restoration) commitOffsets(ctx context.Context, mirror *restoreMirror) error {
	const offsetsPerRequest = 500
	topics := map[string]*targetTopic{}
	for _, t := range x.topics {
		topics[t.source.Name] = t
	}
	if err := x.restoreShareOffsets(ctx, mirror, topics); err != nil {
		return err
	}
	var requests []*kmsg.OffsetCommitRequest
	for offsets := x.consumerOffsets(); len(offsets) > 0; {
		first, t := offsets[0], topics[offsets[0].Topic]
		if t == nil { // The group reads the offsets topic.
			offsets = offsets[1:]
			continue
		}
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.name, TopicID: mirror.topicIDs[t.name]}
		for len(offsets) > 0 && offsets[0].Group == first.Group && offsets[0].Topic == first.Topic &&
			len(topic.Partitions) < offsetsPerRequest {
			o := offsets[0]
			offsets = offsets[1:]
			offset := t.replays[o.Partition].Clamp(o.Offset)
			if offset != o.Offset { // Metadata can be relative to its offset.
				o.Metadata = nil
			}
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: o.Partition, Offset: offset, LeaderEpoch: -1, Metadata: new(string(o.Metadata)),
			})
		}
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.MemberID, req.Topics = first.Group, mirror.MemberID(), []kmsg.OffsetCommitRequestTopic{topic}
		requests = append(requests, req)
	}
	return inParallel(ctx, requests, func(ctx context.Context, req *kmsg.OffsetCommitRequest) error {
		topic := req.Topics[0].Topic
		err := x.repository.retry(ctx, x.cluster, func(ctx context.Context) error { return x.commit(ctx, req) })
		if err != nil {
			return fmt.Errorf("commit the offsets of group %q for topic %s: %w", req.Group, topic, err)
		}
		return nil
	})
}

func (x *restoration) commit(ctx context.Context, req *kmsg.OffsetCommitRequest) error {
	resp, err := req.RequestWith(ctx, x.cluster.Client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// protect sets metadata.DeletionProtection, if the topic should have it.
func (x *restoration) protect(ctx context.Context, t *targetTopic) error {
	value, found := t.configs[metadata.DeletionProtection]
	if !found {
		return nil
	}
	protection := configResource{event.ResourceTopic, t.name, map[string]string{metadata.DeletionProtection: value}}
	return x.setConfigs(ctx, []configResource{protection}, false)
}

// Canceled describes an unfinished restore.
type Canceled struct {
	Mirror string   `json:"mirror"`
	Topics []string `json:"topics"`
}

// Cancel deletes the topics of all unfinished restores, which no client can have written. The ACLs that they have
// created remain. With dryRun it only lists the topics.
func Cancel(ctx context.Context, c Cluster, dryRun bool) ([]Canceled, error) {
	all, err := describeMirrors(ctx, c, "")
	if err != nil {
		return nil, fmt.Errorf("list mirrors: %w", err)
	}
	canceled := []Canceled{}
	for _, mirror := range all {
		if mirror.State != metadata.MirrorRestoring {
			continue
		}
		canceled = append(canceled, Canceled{mirror.Name, slices.Sorted(maps.Keys(mirror.topicIDs))})
		if dryRun {
			continue
		}
		if err := mirror.remove(ctx, c); err != nil {
			return nil, err
		}
	}
	return canceled, nil
}

// remove deletes the topics of m, and then m.
func (m *restoreMirror) remove(ctx context.Context, c Cluster) error {
	for _, name := range slices.Sorted(maps.Keys(m.topicIDs)) {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: m.topicIDs[name]}}
		resp, err := req.RequestWith(ctx, c.Client)
		for i := 0; err == nil && i < len(resp.Topics); i++ {
			err = admin.ResponseError(resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage)
		}
		if err != nil {
			return fmt.Errorf("delete topic %s: %w", name, err)
		}
	}
	return deleteMirror(ctx, c, m.Name)
}
