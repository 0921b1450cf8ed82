package clusterfile

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Resources is the part of a cluster file that requests can change. A field is nil if the file lacks its section.
type Resources struct {
	Dynamic map[string]string // broker configs that the cluster stores for all brokers
	Topics  []Topic           // by name; Partitions and Replicas are 0 if the file does not give them
	ACLs    []event.ACL
	Quotas  map[metadata.QuotaEntity]map[string]float64

	Incomplete []string // what an export could not read
	Simulated  []string // the other sections of the file, which only the simulator reads
}

var simulatedSections = []string{"brokers", "controllers", "voters", "configs", "expect", "origin"}

// ParseResources reads the resources of a cluster file, which need not describe brokers. Its error is a
// config.Problems.
func ParseResources(name string, data []byte) (*Resources, error) {
	root, err := parseDocument(name, data)
	if err != nil {
		return nil, err
	}
	p, r := &parser{decoder: decoder{name: name}}, &Resources{}
	sections := []string{"topics", "dynamic_configs", "acls", "quotas"}
	top := p.fields(root, slices.Concat(sections, []string{"incomplete"}, simulatedSections)...)
	for _, key := range simulatedSections {
		if top[key].isSet() && !top["brokers"].isSet() {
			p.failf(top[key], "only a file with brokers has this key: put broker configs in dynamic_configs")
		} else if top[key].isSet() {
			r.Simulated = append(r.Simulated, key)
		}
	}
	for _, key := range sections {
		if v := top[key]; v.isSet() && v.node.Tag == "!!null" && !top["brokers"].isSet() {
			p.failf(v, "the section is empty, as in a file that was cut off: remove it, or write {} or [] for none")
		}
	}
	if !slices.ContainsFunc(sections, func(key string) bool { return top[key].isSet() }) {
		p.failf(root, "the file has none of the sections %s", strings.Join(sections, ", "))
	}
	for _, item := range p.list(top["incomplete"], "what the file lacks") {
		r.Incomplete = append(r.Incomplete, p.text(item))
	}
	if v := top["dynamic_configs"]; v.isSet() {
		r.Dynamic = p.parseStoredConfigs(v, ParseDynamicConfig)
	}
	if v := top["topics"]; v.isSet() {
		r.Topics = p.parseWantedTopics(v, top["brokers"].isSet())
	}
	r.ACLs, r.Quotas = p.parseACLs(top["acls"]), p.parseQuotas(top["quotas"])
	if len(p.problems) > 0 {
		return nil, p.problems
	}
	return r, nil
}

// parseWantedTopics is like parseTopic, but leaves to the cluster what depends on its brokers.
func (p *parser) parseWantedTopics(v value, mayBeInternal bool) []Topic {
	topics := []Topic{}
	for _, e := range p.entries(v, "topic names to their settings") {
		if metadata.InternalTopic(e.name) && !mayBeInternal {
			p.failf(e.value, "the brokers manage this topic: remove it from the file")
		}
		fields := p.topicFields(e)
		t := Topic{
			Name: e.name, Partitions: p.number(fields["partitions"], 1, maxPartitions, 0),
			Replicas: p.number(fields["replicas"], 1, math.MaxInt16, 0),
			Configs:  p.parseStoredConfigs(fields["configs"], ParseTopicConfig),
		}
		for _, item := range p.list(fields["placement"], "replica lists, one for each partition") {
			var ids []int32
			for _, id := range p.list(item, "broker IDs, such as [1, 2, 3]") {
				ids = append(ids, int32(p.number(id, 0, math.MaxInt32, 0)))
			}
			t.Placement = append(t.Placement, ids)
			t.Partitions = len(t.Placement)
		}
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	return topics
}

// aclResources are the keys that name the resources of an ACL, by event.ACLResource.
var aclResources = []string{
	event.ACLTopic: "topic", "group", "cluster", "transactional_id", "delegation_token", "user_principal",
}

func (p *parser) parseACLs(v value) (acls []event.ACL) {
	if v.isSet() {
		acls = []event.ACL{}
	}
	keys := slices.Concat([]string{"user", "principal", "host", "operations", "prefixed", "deny"},
		aclResources[event.ACLTopic:])
	for _, item := range p.list(v, "ACLs, such as {user: alice, operations: [read], topic: orders}") {
		fields, first := p.fields(item, keys...), len(acls)
		a := event.ACL{
			Principal: p.text(fields["principal"]), Host: event.ACLWildcard, Pattern: event.ACLLiteral,
			Permission: event.ACLAllow,
		}
		if user := fields["user"]; user.isSet() == fields["principal"].isSet() {
			p.failf(item, "an ACL needs either a user or a principal")
			continue
		} else if user.isSet() {
			a.Principal = event.UserPrefix + strings.TrimPrefix(p.required(user), event.UserPrefix)
		}
		if fields["host"].isSet() {
			a.Host = p.required(fields["host"])
		}
		if p.flag(fields["prefixed"]) {
			a.Pattern = event.ACLPrefixed
		}
		if p.flag(fields["deny"]) {
			a.Permission = event.ACLDeny
		}
		operations := p.parseOperations(fields["operations"])
		for a.Resource = event.ACLTopic; a.Resource <= event.ACLUser; a.Resource++ {
			for _, a.Name = range p.parseResourceNames(a.Resource, fields[aclResources[a.Resource]]) {
				for _, a.Operation = range operations {
					if reason := metadata.BadACL(a); reason != "" {
						p.failf(item, "%s", reason)
					}
					acls = append(acls, a)
				}
				if len(acls) > maxACLs {
					p.failf(item, "the file has more than %d ACLs, which is the most that a cluster stores", maxACLs)
					return nil
				}
			}
		}
		if len(acls) == first {
			p.failf(item, "an ACL needs operations, and a topic, a group, a transactional_id or cluster: true")
		}
	}
	return acls
}

const maxACLs = 200_000

func (p *parser) parseResourceNames(kind event.ACLResource, v value) (names []string) {
	if kind == event.ACLCluster {
		if p.flag(v) {
			names = append(names, event.ACLClusterName)
		}
		return names
	}
	for _, item := range p.oneOrMore(v, "names") {
		names = append(names, p.required(item))
	}
	return names
}

func (p *parser) parseOperations(v value) (operations []event.ACLOperation) {
	var names []string
	for op := event.ACLAll; op <= event.ACLTwoPhaseCommit; op++ {
		names = append(names, operationName(op))
	}
	for _, item := range p.oneOrMore(v, "operations") {
		name := oneOf(&p.decoder, item, strings.ReplaceAll(strings.ToLower(p.text(item)), "_", "-"), names...)
		op := event.ACLAll + event.ACLOperation(max(slices.Index(names, name), 0))
		if !slices.Contains(operations, op) {
			operations = append(operations, op)
		}
	}
	return operations
}

func operationName(op event.ACLOperation) string {
	return strings.ReplaceAll(strings.ToLower(op.String()), "_", "-")
}

var (
	quotaEntities = []string{event.QuotaUser, event.QuotaClientID, event.QuotaIP}
	quotaKeys     = []string{
		event.QuotaProduce, event.QuotaFetch, event.QuotaRequests, event.QuotaMutations, event.QuotaConnections,
	}
)

func entityKey(kind string) string { return strings.ReplaceAll(kind, "-", "_") }

func (p *parser) parseQuotas(v value) map[metadata.QuotaEntity]map[string]float64 {
	if !v.isSet() {
		return nil
	}
	quotas, keys := map[metadata.QuotaEntity]map[string]float64{}, slices.Clone(quotaKeys)
	for _, kind := range quotaEntities {
		keys = append(keys, entityKey(kind), "default_"+entityKey(kind))
	}
	for _, item := range p.list(v, "quotas, such as {user: alice, producer_byte_rate: 10MB}") {
		fields := p.fields(item, keys...)
		var components []event.QuotaComponent
		for _, kind := range quotaEntities {
			if name := fields[entityKey(kind)]; name.isSet() {
				components = append(components, event.QuotaComponent{Type: kind, Name: p.required(name)})
			}
			if p.flag(fields["default_"+entityKey(kind)]) {
				components = append(components, event.QuotaComponent{Type: kind, Default: true})
			}
		}
		entity, reason := metadata.NewQuotaEntity(components)
		if quotas[entity] != nil {
			reason = cmp.Or(reason, "an earlier entry has the same entity: merge the two")
		}
		if reason != "" {
			p.failf(item, "%s", reason)
			continue
		}
		quotas[entity] = map[string]float64{}
		for _, key := range quotaKeys {
			if fields[key].isSet() {
				quotas[entity][key] = p.parseQuota(entity, key, fields[key])
			}
		}
		if len(quotas[entity]) == 0 {
			p.failf(item, "the entry has no quota: add one of %s", strings.Join(quotaKeys, ", "))
		}
	}
	return quotas
}

func (p *parser) parseQuota(entity metadata.QuotaEntity, key string, v value) float64 {
	text := p.text(v)
	n, err := strconv.ParseFloat(text, 64)
	// The library would drop a comma, which can also be a decimal one.
	if err != nil && (key == event.QuotaProduce || key == event.QuotaFetch) && !strings.Contains(text, ",") {
		var size uint64
		size, err = humanize.ParseBytes(text)
		n = float64(size)
	}
	if err != nil {
		p.failf(v, "%q is not a number such as 1.5, or a number of bytes such as 10MB", text)
	} else if reason := metadata.BadQuota(entity, event.QuotaValue{Key: key, Bits: math.Float64bits(n)}); reason != "" {
		p.failf(v, "%s", reason)
	}
	return n
}

// required returns a text that must not be empty. A forgotten value must not come to mean all, or the default.
func (d *decoder) required(v value) string {
	text := d.text(v)
	if text == "" {
		d.failf(v, "the value is missing")
	}
	return text
}

func (d *decoder) flag(v value) bool {
	return v.isSet() && oneOf(d, v, strings.ToLower(d.text(v)), "true", "false") == "true"
}

func (d *decoder) oneOrMore(v value, of string) []value {
	if v.isScalar() {
		return []value{v}
	}
	return d.list(v, of)
}
