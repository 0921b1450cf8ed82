package tiered

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/objectstore"
)

// ErrIncomplete is wrapped by the error for a topic that has missing or corrupt objects.
var ErrIncomplete = errors.New("objects are missing or corrupt")

// Cluster returns the ID of a cluster and the location of its store.
func Cluster(ctx context.Context, cl *kgo.Client) (id string, c objectstore.Config, err error) {
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, cl)
	if err != nil {
		return "", c, err
	} else if len(cluster.Brokers) == 0 {
		return "", c, cmp.Or(kerr.ErrorForCode(cluster.ErrorCode), errors.New("the cluster has no running broker"))
	}
	values := map[string]*string{
		metadata.RemoteURL: &c.URL, metadata.RemoteEndpoint: &c.Endpoint, metadata.RemoteRegion: &c.Region,
	}
	hidden := false
	for _, b := range cluster.Brokers {
		var resp *kmsg.DescribeConfigsResponse
		resp, err = (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(b.NodeID),
			ConfigNames: slices.Collect(maps.Keys(values)),
		}}}).RequestWith(ctx, cl)
		for i := 0; err == nil && i < len(resp.Resources); i++ {
			err = kerr.ErrorForCode(resp.Resources[i].ErrorCode)
			for _, entry := range resp.Resources[i].Configs {
				if to := values[entry.Name]; to != nil && entry.Value != nil {
					*to = *entry.Value
				}
				hidden = hidden || entry.IsSensitive
			}
		}
		if err == nil {
			break
		}
	}
	if err == nil && c.URL == "" {
		err = errors.New("the cluster has no tiered storage: set " + metadata.RemoteURL + " on all brokers")
	}
	if err == nil && hidden && strings.HasPrefix(c.URL, "s3:") {
		err = errors.New("the brokers do not reveal " + metadata.RemoteEndpoint + ": remove its query or fragment")
	}
	return cluster.ClusterID, c, err
}

// Claim makes a cluster the owner of a store that has none, and returns the owner, which may be another cluster.
func Claim(ctx context.Context, store objectstore.Store, cluster string) (owner string, err error) {
	owner, err = Owner(ctx, store)
	if err != nil || owner != "" {
		return owner, err
	}
	if err := store.Put(ctx, tier.OwnerKey, []byte(cluster+"\n"), objectstore.PutOptions{IfAbsent: true}); err != nil {
		return "", err
	}
	return Owner(ctx, store)
}

// TakeOver makes a cluster the owner of a store. The previous owner stops using it at its next check.
func TakeOver(ctx context.Context, store objectstore.Store, cluster string) error {
	return store.Put(ctx, tier.OwnerKey, []byte(cluster+"\n"), objectstore.PutOptions{})
}

// Restorer creates topics from the objects in a store.
type Restorer struct {
	Kafka   *kgo.Client
	Timeout time.Duration // of each Kafka request
	Source  objectstore.Store
	// Target is the cluster's store, to which the objects are copied under a new topic ID. If it is nil, Source is the
	// cluster's store, and the topic adopts its objects in place.
	Target       objectstore.Store
	Replicas     int16             // -1 for the cluster's default
	Configs      map[string]string // replace those in the manifest
	AllowMissing bool
	AllowExpiry  bool // continue despite admin.ErrWouldExpire
	DryRun       bool
	Step         func() // as in Verifier
}

// Restore creates the topic name with the records of t at their original offsets.
func (r *Restorer) Restore(ctx context.Context, t *Topic, name string) (reports []Report, err error) {
	restored := &event.RestoredTopic{ID: t.ID}
	for _, p := range t.Partitions {
		state := event.TierState{Version: 1, Active: true, LastEpoch: -1, Manifest: p.Ref}
		if m := p.Manifest; m != nil {
			state.Start, state.End, state.LastEpoch = m.Start, m.End(), m.LastEpoch()
		}
		for key := range p.Sizes {
			if id, ok := tier.ParseKey(p.TP, key); ok { // no record has a later epoch than its uploader
				restored.LeaderEpoch = max(restored.LeaderEpoch, id.Epoch+1)
			}
		}
		restored.States, reports = append(restored.States, state), append(reports, p.report(name))
	}
	if r.Target != nil {
		_, _ = rand.Read(restored.ID[:]) // never fails
		restored.ID[0] &= 0x7f           // its text must not start with a dash
	}
	if err := cmp.Or(r.create(ctx, t, name, restored, true), r.checkComplete(reports)); err != nil || r.DryRun {
		return reports, err
	}
	if r.Target != nil {
		if err := cmp.Or(r.copyTopic(ctx, t, restored.ID, reports), r.checkComplete(reports)); err != nil {
			return reports, errors.Join(err, r.discard(context.WithoutCancel(ctx), restored.ID))
		}
	}
	// The request may have taken effect despite an error, so the copy cannot be discarded.
	if err = r.create(ctx, t, name, restored, false); err != nil && r.Target != nil {
		err = fmt.Errorf("%w\nIf the topic does not appear, delete the unused copy under %s in the cluster's store",
			err, tier.TopicPrefix(restored.ID))
	}
	return reports, err
}

func (r *Restorer) checkComplete(reports []Report) error {
	if !r.AllowMissing && slices.ContainsFunc(reports, func(x Report) bool { return len(x.Problems) > 0 }) {
		return ErrIncomplete
	}
	return nil
}

// copyTopic copies the referenced objects of t to the topic ID to, and adds the problems that it finds to reports.
func (r *Restorer) copyTopic(ctx context.Context, t *Topic, to event.UUID, reports []Report) error {
	keep := func(key string, data []byte) error {
		key = tier.TopicPrefix(to) + strings.TrimPrefix(key, tier.TopicPrefix(t.ID))
		return r.Target.Put(ctx, key, data, objectstore.PutOptions{})
	}
	for i, p := range t.Partitions {
		problems, err := (&Verifier{Store: r.Source, Step: r.Step}).readSegments(ctx, p, keep)
		for _, problem := range problems {
			if !slices.Contains(reports[i].Problems, problem) {
				reports[i].Problems = append(reports[i].Problems, problem)
			}
		}
		if err == nil && p.Manifest != nil {
			data := p.Manifest.Encode() // the source may have replaced the object by now
			if tier.RefTo(p.Ref.ID, data) != p.Ref {
				return errors.New("the manifest of " + tier.PartitionPrefix(p.TP) + " is not in its canonical form")
			}
			err = keep(tier.ManifestKey(p.TP, p.Ref.ID), data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// discard deletes a copy that no topic refers to.
func (r *Restorer) discard(ctx context.Context, id event.UUID) error {
	for {
		objects, err := r.Target.List(ctx, tier.TopicPrefix(id), "", 1000)
		var keys []string
		for _, o := range objects {
			keys = append(keys, o.Key)
		}
		if err == nil && len(keys) == 0 {
			return nil
		} else if err == nil {
			err = r.Target.Delete(ctx, keys)
		}
		if err != nil {
			return fmt.Errorf("delete the unused copy under %s by hand: %w", tier.TopicPrefix(id), err)
		}
	}
}

// StoredConfigs returns the configs with which t is restored, and as KEY=VALUE those whose keys no longer exist.
func (t *Topic) StoredConfigs() (configs map[string]string, obsolete []string) {
	configs = map[string]string{}
	for _, c := range t.Latest.Configs {
		switch c.Key {
		case metadata.LeaderThrottledReplicas, metadata.FollowerThrottledReplicas, metadata.OriginConfig:
		default:
			configs[c.Key] = c.Value
		}
	}
	return configs, admin.RemoveObsoleteConfigs(event.ResourceTopic, configs)
}

func (r *Restorer) create(ctx context.Context, t *Topic, name string, restored *event.RestoredTopic, check bool) error {
	configs, _ := t.StoredConfigs()
	maps.Copy(configs, r.Configs)
	isGivenOrGone := func(key string) bool {
		_, given := r.Configs[key]
		_, kept := configs[key]
		return given || !kept
	}
	if implicit := metadata.ImplicitKeys(t.Latest.Configs); implicit != nil {
		configs[metadata.ImplicitConfigs] = metadata.ImplicitList(slices.DeleteFunc(implicit, isGivenOrGone))
	}
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: int32(len(t.Partitions)), ReplicationFactor: r.Replicas,
	}
	for key, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	api.SetRestoredTopic(&topic, restored)
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	resp, err := (&kmsg.CreateTopicsRequest{
		Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: int32(r.Timeout.Milliseconds()),
		ValidateOnly: check,
	}).RequestWith(ctx, r.Kafka)
	if err != nil {
		return err
	}
	for _, result := range resp.Topics {
		if err := kerr.TypedErrorForCode(result.ErrorCode); err != nil && result.ErrorMessage != nil {
			return fmt.Errorf("%s (%s)", *result.ErrorMessage, err.Message)
		} else if err != nil {
			return err
		}
		if check {
			return r.checkRetention(t, result.Configs)
		}
	}
	return nil
}
