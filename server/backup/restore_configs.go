package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
)

// selectConfigs chooses the configs of groups, subscriptions and the cluster that are wanted and that the cluster
// lacks. It checks that the cluster accepts them, and notes the others.
func (x *restoration) selectConfigs(ctx context.Context) error {
	saved, whole := x.manifest.Configs, len(x.options.Topics) == 0
	if saved == nil {
		x.note("an older release has made this backup, so it lacks any %s, %s, %s and %s: set them before "+
			"applications start", clusterstate.ShareOffsets, clusterstate.GroupConfigs, clusterstate.ClusterDefaults,
			clusterstate.ClientMetrics)
		return nil
	}
	if whole {
		x.result.Notes = append(x.result.Notes, saved.notes(clusterstate.Restore)...)
	}
	if slices.Contains(x.options.Without, PartConfigs) {
		return nil
	}
	wanted := saved.Resources
	if !whole {
		wanted = x.configsOfConsumers(wanted)
	}
	for _, r := range wanted {
		x.skipObsolete(r)
	}
	err := x.repository.retry(ctx, x.cluster, func(ctx context.Context) error {
		present, err := describeConfigs(ctx, x.cluster.Client, wanted...)
		if err == nil {
			x.keepMissingConfigs(wanted, present)
		}
		return err
	})
	if err == nil {
		err = x.setConfigs(ctx, x.configs, true)
	}
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed. To restore the rest, add --without %s", err, PartConfigs)
	}
	return nil
}

// skipObsolete removes the keys that no longer exist from r, and lists them.
func (x *restoration) skipObsolete(r configResource) {
	for _, config := range admin.RemoveObsoleteConfigs(r.Type, r.Values) {
		x.result.SkippedConfigs = append(x.result.SkippedConfigs, fmt.Sprintf("%s of %s", config, r))
	}
}

// configsOfConsumers returns the configs of the groups that have offsets in the restored topics.
func (x *restoration) configsOfConsumers(all []configResource) (selected []configResource) {
	consumes := map[string]bool{}
	for _, o := range x.manifest.Snapshot.Offsets {
		consumes[o.Group] = true
	}
	var others []string
	for _, r := range all {
		if r.Type == event.ResourceGroup && consumes[r.Name] {
			selected = append(selected, r)
		} else if r.Type == event.ResourceGroup {
			others = append(others, r.Name)
		}
	}
	if len(others) > 0 {
		x.note("the configs of groups without offsets in these topics are not restored: %s", clusterstate.List(others))
	}
	return selected
}

// keepMissingConfigs sets x.configs to the wanted values whose keys are not present.
func (x *restoration) keepMissingConfigs(wanted, present []configResource) {
	current := map[string]map[string]string{}
	for _, r := range present {
		current[r.String()] = r.Values
	}
	var kept []string
	for _, r := range wanted {
		missing := configResource{r.Type, r.Name, map[string]string{}}
		for key, value := range r.Values {
			if now, isSet := current[r.String()][key]; !isSet {
				missing.Values[key] = value
			} else if now != value {
				kept = append(kept, fmt.Sprintf("%s=%s of %s", key, value, r))
			}
		}
		if len(missing.Values) > 0 {
			x.configs = append(x.configs, missing)
			x.result.Configs += len(missing.Values)
		}
	}
	if len(kept) > 0 {
		x.note("the cluster keeps its own values in place of %s", clusterstate.List(kept))
	}
}

// topicDefaults returns the cluster defaults in x.configs that topics inherit. They must precede the topics. The
// others follow them, because one could disable the trash that replacing a topic needs.
func (x *restoration) topicDefaults() configResource {
	defaults := configResource{Type: event.ResourceBroker, Values: map[string]string{}}
	i := slices.IndexFunc(x.configs, func(r configResource) bool { return r.Type == event.ResourceBroker })
	if i < 0 {
		return defaults
	}
	for _, def := range metadata.TopicConfigs() {
		if value, found := x.configs[i].Values[def.Broker]; found {
			defaults.Values[def.Broker] = value
		}
	}
	return defaults
}

// pinInherited sets on t each value that it had inherited, if it would inherit another here. effective has the configs
// that t would get now. pinInherited reports whether it has set any.
func (x *restoration) pinInherited(t *targetTopic, effective []kmsg.CreateTopicsResponseTopicConfig) (pinned bool) {
	brokerKeys, restored := map[string]string{}, x.topicDefaults().Values
	for _, def := range metadata.TopicConfigs() {
		brokerKeys[def.Name] = def.Broker
	}
	for _, c := range effective {
		_, isSet := t.configs[c.Name]
		before, inherited := t.source.Inherited[c.Name]
		if isSet || !inherited || c.Value == nil {
			continue
		}
		here, changes := restored[brokerKeys[c.Name]]
		if !changes || c.Source == event.SourceBroker {
			here = *c.Value
		}
		switch {
		case here == before:
		case clusterstate.IsPolicy(c.Name):
			t.otherPolicies = append(t.otherPolicies, fmt.Sprintf("%s=%s instead of %s", c.Name, here, before))
		default:
			t.configs[c.Name] = before
			pinned = true
		}
	}
	return pinned
}

// listImplicit marks the configs of t that neither its source nor the operator has set.
func (x *restoration) listImplicit(t *targetTopic) {
	var keys []string
	for key := range t.configs {
		_, ofSource := t.source.Configs[key]
		_, ofOperator := x.options.Configs[key]
		if !ofSource && !ofOperator && key != metadata.ImplicitConfigs {
			keys = append(keys, key)
		}
	}
	if len(keys) > 0 {
		t.configs[metadata.ImplicitConfigs] = metadata.ImplicitList(keys)
	}
}

// notePolicies reports the defaults that pinInherited has left to the cluster.
func (x *restoration) notePolicies() {
	var all []string
	for _, t := range x.topics {
		all = append(all, t.otherPolicies...)
	}
	slices.Sort(all)
	for _, difference := range slices.Compact(all) {
		x.note("topics inherit this cluster's default %s", difference)
	}
}

func (x *restoration) setConfigs(ctx context.Context, resources []configResource, validateOnly bool) error {
	resources = slices.DeleteFunc(slices.Clone(resources), func(r configResource) bool { return len(r.Values) == 0 })
	return inSteps(ctx, x, resources, func(ctx context.Context, cl admin.Client, part []configResource) error {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.ValidateOnly = validateOnly
		for _, r := range part {
			to := kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceType(r.Type), ResourceName: r.Name,
			}
			for _, key := range slices.Sorted(maps.Keys(r.Values)) {
				to.Configs = append(to.Configs,
					kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: new(r.Values[key])})
			}
			req.Resources = append(req.Resources, to)
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, result := range resp.Resources {
			if err := admin.ResponseError(result.ErrorCode, result.ErrorMessage); err != nil {
				r := configResource{Type: int8(result.ResourceType), Name: result.ResourceName}
				return fmt.Errorf("set the configs of %s: %w", r, err)
			}
		}
		return nil
	})
}
