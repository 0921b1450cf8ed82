package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/diagnostics"
)

// isReserved reports whether a topic belongs to the brokers or to a canary.
func isReserved(topic string) bool {
	return metadata.InternalTopic(topic) || strings.HasPrefix(topic, diagnostics.CanaryTopic)
}

// isState reports whether a config is one that commands set for a while, such as during a reassignment.
func isState(key string) bool {
	return strings.Contains(key, ".replication.throttled.") || key == metadata.HealingPausedUntil
}

// readTopics returns the topics without their configs. Replicas is 0 if the partitions differ in it.
func readTopics(ctx context.Context, cl *kgo.Client) (map[string]*clusterfile.Topic, error) {
	all, err := admin.ListAssignments(ctx, cl) // has the targets of reassignments, but needs DESCRIBE on the cluster
	if err != nil {
		all, err = admin.ListReplicas(ctx, cl)
	}
	topics := map[string]*clusterfile.Topic{}
	for _, a := range all {
		if topics[a.Topic] == nil {
			topics[a.Topic] = &clusterfile.Topic{Name: a.Topic, Replicas: len(a.Replicas)}
		}
		t := topics[a.Topic]
		t.Partitions++
		if t.Replicas != len(a.Replicas) {
			t.Replicas = 0
		}
	}
	return topics, err
}

// readACLs returns nil if the cluster has no authorizer.
func readACLs(ctx context.Context, cl *kgo.Client) ([]event.ACL, error) {
	found, enforced, err := access.ReadACLs(ctx, cl)
	if !enforced {
		return nil, err
	}
	acls := make([]event.ACL, len(found))
	for i, a := range found {
		acls[i] = event.ACL{
			Resource: event.ACLResource(a.Resource), Pattern: event.ACLPattern(a.Pattern), Name: a.Name, Host: a.Host,
			Operation: event.ACLOperation(a.Operation), Permission: event.ACLPermission(a.Permission),
			Principal: a.Principal,
		}
	}
	return acls, nil
}

func readQuotas(ctx context.Context, cl *kgo.Client) (map[metadata.QuotaEntity]map[string]float64, error) {
	found, err := access.ReadQuotas(ctx, cl)
	if err != nil {
		return nil, err
	}
	quotas := map[metadata.QuotaEntity]map[string]float64{}
	for _, q := range found {
		entity, reason := parseEntity(q.Entity)
		if reason != "" {
			return nil, fmt.Errorf("read the quotas of %s: %s", access.QuotaKey(q), reason)
		}
		quotas[entity] = q.Values
	}
	return quotas, nil
}

func parseEntity(e admin.QuotaEntity) (_ metadata.QuotaEntity, reason string) {
	var components []event.QuotaComponent
	for kind, name := range e {
		components = append(components,
			event.QuotaComponent{Type: kind, Name: *cmp.Or(name, new("")), Default: name == nil})
	}
	return metadata.NewQuotaEntity(components)
}

// Export returns the resources of a cluster, with what it could not read in Incomplete. mirrored lists the topics that
// it leaves to their mirrors. It fails only if it cannot list the topics.
func Export(ctx context.Context, cl *kgo.Client) (_ *clusterfile.Resources, mirrored []string, _ error) {
	r := &clusterfile.Resources{Topics: []clusterfile.Topic{}}
	lacks := func(what string, err error) {
		if err != nil {
			r.Incomplete = append(r.Incomplete, what+": "+admin.ErrorText(err))
		}
	}
	// keepPortable removes the configs that a file does not have, or could not be read with.
	keepPortable := func(of string, configs map[string]string, parse func(key, text string) (_, reason string)) {
		for _, key := range slices.Sorted(maps.Keys(configs)) {
			if _, reason := parse(key, configs[key]); isState(key) {
				delete(configs, key)
			} else if reason != "" {
				delete(configs, key)
				lacks(key+" of "+of, errors.New("a file cannot have this config or value"))
			}
		}
	}
	topics, err := readTopics(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	lacks("some topics", admin.CheckSeesAllTopics(ctx, cl))
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(topics)), isReserved)
	err = admin.ConfigQuery{}.Visit(ctx, cl, names, func(name string, s admin.Settings) {
		lacks("the configs of topic "+name, s.Err)
		if s.Value(metadata.OriginConfig) != "" {
			mirrored = append(mirrored, name)
			return
		}
		topics[name].Configs, _ = s.Overrides()
		keepPortable("topic "+name, topics[name].Configs, clusterfile.ParseTopicConfig)
		r.Topics = append(r.Topics, *topics[name])
	})
	if err != nil {
		return nil, nil, err
	}
	r.Dynamic, err = admin.DynamicConfigs(ctx, cl)
	lacks("dynamic_configs", err)
	keepPortable("all brokers", r.Dynamic, clusterfile.ParseDynamicConfig)
	r.ACLs, err = readACLs(ctx, cl)
	lacks("acls", err)
	r.Quotas, err = readQuotas(ctx, cl)
	lacks("quotas", err)
	return r, mirrored, nil
}
