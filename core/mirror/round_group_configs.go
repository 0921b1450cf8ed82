package mirror

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// configValues holds the configs that are set on a resource, by key.
type configValues map[string]string

// agreesWith reports whether both have the same value for a key, or both have none.
func (v configValues) agreesWith(other configValues, key string) bool {
	a, inV := v[key]
	b, inOther := other[key]
	return a == b && inV == inOther
}

// listConfigs asks the source which configs it has besides those of topics.
func (r *round) listConfigs() {
	list := &event.ListConfigResources{Types: []int8{event.ResourceClientMetrics, event.ResourceGroup}}
	addCall(r, r.link.toSource(event.NoNode, list), r.onConfigsListed)
	defaults := &event.DescribeConfigs{Resources: []event.ConfigResource{{Type: event.ResourceBroker}}}
	addCall(r, r.link.toSource(event.NoNode, defaults), r.onDefaultsRead)
}

func (r *round) onConfigsListed(reply *event.ListConfigResourcesReply, failure string) {
	switch {
	case failure == "" && reply.Code == event.CodeUnsupportedVersion: // before Apache Kafka 4.1
		return
	case failure == "" && reply.Code == event.CodeClusterAuthorizationFailed:
		r.addNote("only the configs of groups that exist are copied, because the mirror's user lacks DescribeConfigs " +
			"on the source cluster")
		return
	case failure == "":
		failure = describe(reply.Code)
	}
	if failure != "" {
		r.unsettled = true
		r.addProblem("cannot list the source's configs: %s", failure)
		return
	}

	r.manager.out.Touch(len(reply.Resources))
	r.configured = map[event.GroupID]bool{}
	var subscriptions []string
	for _, resource := range reply.Resources {
		missing := len(r.manager.image.Configs(resource.Type, resource.Name)) == 0
		switch {
		case resource.Type == event.ResourceGroup && r.rounds.selectsGroup(resource.Name):
			r.configured[event.GroupID(resource.Name)] = true
		case resource.Type == event.ResourceClientMetrics && missing:
			subscriptions = append(subscriptions, resource.Name)
		}
	}
	r.notes = append(r.notes, clusterstate.ClientMetrics.Report(clusterstate.Mirror, subscriptions)...)
}

// onDefaultsRead reports the source's dynamic defaults for which this cluster has other values.
func (r *round) onDefaultsRead(reply *event.DescribeConfigsReply, failure string) {
	if failure != "" {
		r.unsettled = true
		r.addProblem("cannot read the source's cluster defaults: %s", failure)
		return
	}
	if code := reply.Resources[0].Code; code != event.CodeNone {
		unknown := []string{"the source's cannot be read: " + code.String()}
		r.notes = append(r.notes, clusterstate.ClusterDefaults.Report(clusterstate.Mirror, unknown)...)
		return
	}
	var different []string
	for _, c := range reply.Resources[0].Configs {
		local := r.manager.settings.DescribeBroker([]string{c.Key}, false)
		if len(local) == 0 || local[0].Value != c.Value {
			different = append(different, c.Key)
		}
	}
	r.notes = append(r.notes, clusterstate.ClusterDefaults.Report(clusterstate.Mirror, different)...)
}

// groupsWithConfigs returns the selected groups that may have configs in one of the clusters, in order.
func (r *round) groupsWithConfigs() []event.GroupID {
	ids := slices.Sorted(maps.Keys(r.configured))
	ids = append(ids, slices.Sorted(maps.Keys(r.rounds.agreed))...)
	for _, id := range r.groups {
		// No config applies to a classic group, and a source that has no other type cannot describe any.
		configurable := r.groupTypes[id] != "" && r.groupTypes[id] != "classic"
		setHere := len(r.manager.image.Configs(event.ResourceGroup, string(id))) > 0
		if configurable && (r.configured == nil || setHere) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id event.GroupID) bool {
		return id == "" || !r.rounds.selectsGroup(string(id))
	})
}

// syncGroupConfigs is the step that copies the configs of groups.
func (r *round) syncGroupConfigs() {
	slices.Sort(r.rounds.withOffsets)
	for ids := range slices.Chunk(r.groupsWithConfigs(), topicsPerRequest) {
		req := &event.DescribeConfigs{}
		for _, id := range ids {
			req.Resources = append(req.Resources, event.ConfigResource{Type: event.ResourceGroup, Name: string(id)})
		}
		onConfigs := func(reply *event.DescribeConfigsReply) {
			for i, id := range ids {
				r.onGroupConfigs(id, &reply.Resources[i])
			}
		}
		addRequiredCall(r, "read the configs of the source's groups", r.link.toSource(event.NoNode, req), onConfigs)
	}
}

func (r *round) onGroupConfigs(id event.GroupID, result *event.ConfigResourceReply) {
	if result.Code != event.CodeNone {
		report := r.addNote
		if r.configured[id] || r.groupTypes[id] == shareType { // A share group's configs decide what it receives.
			report = r.addProblem
		}
		report("group %s: cannot read its configs, which needs DescribeConfigs on it: %s", id, result.Code)
		return
	}
	source, local := configValues{}, configValues{}
	for _, c := range result.Configs {
		if c.Source != event.SourceGroup {
			continue
		}
		entry := event.ConfigEntry{Key: c.Key, Value: c.Value}
		value, code, reason := metadata.ParseGroupConfig(entry, r.manager.settings)
		if code != event.CodeNone {
			r.addNote("group %s: %s is not copied: %s", id, c.Key, reason)
			continue
		}
		source[c.Key] = value
	}
	for _, c := range r.manager.image.Configs(event.ResourceGroup, string(id)) {
		local[c.Key] = c.Value
	}

	_, follows := slices.BinarySearch(r.rounds.withOffsets, id)
	ops, kept := mergeConfigs(source, local, r.rounds.agreed[id], follows && !r.rounds.active[id])
	for _, key := range kept {
		r.addNote("group %s keeps this cluster's %s, which differs from the source's", id, key)
	}
	r.alterGroupConfigs(id, ops, source)
}

// mergeConfigs returns the changes that give a group the configs of the source, and the keys that stay different.
// A local value is the mirror's own if it is the one in earlier, which the source had at the last copy. Any other is
// replaced only with overwrite, and is never deleted.
func mergeConfigs(source, local, earlier configValues, overwrite bool) (ops []event.ConfigOp, kept []string) {
	for _, def := range metadata.GroupConfigs() {
		key := def.Name
		value, atSource := source[key]
		switch own := local.agreesWith(earlier, key); {
		case local.agreesWith(source, key):
		case atSource && (own || overwrite):
			ops = append(ops, event.ConfigOp{Key: key, Value: value})
		case own:
			ops = append(ops, event.ConfigOp{Op: event.ConfigDelete, Key: key})
		default:
			kept = append(kept, key)
		}
	}
	return ops, kept
}

// alterGroupConfigs applies ops, and then remembers the source's configs for the next round.
func (r *round) alterGroupConfigs(id event.GroupID, ops []event.ConfigOp, source configValues) {
	remember := func() {
		r.rounds.agreed[id] = source
		if len(source) == 0 {
			delete(r.rounds.agreed, id)
		}
	}
	if len(ops) == 0 {
		remember()
		return
	}
	req := &event.AlterConfigs{
		Resources: []event.ConfigAlteration{{Type: event.ResourceGroup, Name: string(id), Ops: ops}},
	}
	addControllerCall(r, req, func(reply *event.AlterConfigsReply) {
		if result := &reply.Resources[0]; result.Code != event.CodeNone {
			r.addProblem("group %s: cannot change its configs: %s", id, cmp.Or(result.Reason, describe(result.Code)))
			return
		}
		remember()
	})
}
