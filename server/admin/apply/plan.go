package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// Options says what a plan may destroy.
type Options struct {
	Prune   bool // delete what the sections of the file do not list
	Shorten bool // change configs such that less is kept
}

// Plan is the difference between a cluster and a file.
type Plan struct {
	Changes []*Change `json:"changes"` // in the order of Apply
	// Unlisted has the deletions that Options.Prune would add.
	Unlisted []*Change `json:"unlisted"`
	// Problems are the reasons why the plan cannot be applied.
	Problems []string `json:"problems"`

	Options `json:"-"`
}

// The values of Change.Action.
const (
	Create = "create"
	Update = "update"
	Delete = "delete"
)

// Change is a change to one object.
type Change struct {
	Action  string     `json:"action"`
	Kind    string     `json:"kind"` // topic, dynamic_configs, acl or quota
	Name    string     `json:"name"`
	Fields  []Field    `json:"fields,omitempty"`
	Loss    *logs.Loss `json:"loss,omitempty"`
	Applied bool       `json:"applied"`

	step   step
	topic  *clusterfile.Topic
	acl    event.ACL
	entity metadata.QuotaEntity
}

// Field is a changed value. Before or After is nil if it is not set.
type Field struct {
	Key    string  `json:"key"`
	Before *string `json:"before"`
	After  *string `json:"after"`
}

func (c *Change) String() string { return strings.TrimSpace(c.Kind + " " + c.Name) }

func (c *Change) configs() (changes []kadm.AlterConfig) {
	for _, f := range c.Fields {
		changes = append(changes, kadm.AlterConfig{Name: f.Key, Value: f.After})
		if f.After == nil {
			changes[len(changes)-1].Op = kadm.DeleteConfig
		}
	}
	return changes
}

// NewPlan compares a cluster with the sections that a file has. It changes nothing.
func NewPlan(ctx context.Context, cl *kgo.Client, file *clusterfile.Resources, o Options) (*Plan, error) {
	p := &Plan{Changes: []*Change{}, Unlisted: []*Change{}, Problems: []string{}, Options: o}
	if o.Prune && len(file.Incomplete) > 0 {
		p.refuse("--prune would delete what the file lacks: add what its section incomplete lists, and remove that")
	}
	defaults, err := p.compareDynamic(ctx, cl, file.Dynamic)
	if err == nil && (file.Topics != nil || len(defaults) > 0) {
		err = p.compareTopics(ctx, cl, file.Topics, defaults)
	}
	if err == nil && file.ACLs != nil {
		err = p.compareACLs(ctx, cl, file.ACLs)
	}
	if err == nil && file.Quotas != nil {
		err = p.compareQuotas(ctx, cl, file.Quotas)
	}
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(p.Changes, func(a, b *Change) int { return cmp.Compare(a.step, b.step) })
	var losses []*logs.Loss
	for _, c := range p.Changes {
		if c.Loss != nil {
			losses = append(losses, c.Loss)
		}
	}
	if err := logs.CountLosses(ctx, cl, losses...); err != nil {
		return nil, err
	}
	for _, c := range p.Changes {
		if c.Loss != nil && c.Action != Delete && !o.Shorten {
			p.refuse("the change to %s %s: allow that with --shorten", c, c.Loss)
		}
	}
	return p, p.validate(ctx, cl)
}

func (p *Plan) refuse(format string, args ...any) {
	p.Problems = append(p.Problems, fmt.Sprintf(format, args...))
}

// remove adds the deletion of an object that the file does not list.
func (p *Plan) remove(c *Change) {
	if p.Prune {
		p.Changes = append(p.Changes, c)
	} else {
		p.Unlisted = append(p.Unlisted, c)
	}
}

// compare sets the fields of c to those in which present differs from wanted. It removes no key that keep accepts.
func (p *Plan) compare(c *Change, present, wanted map[string]string, keep func(key string) bool) {
	var removed []Field
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		if before, ok := present[key]; !ok {
			c.Fields = append(c.Fields, Field{key, nil, new(wanted[key])})
		} else if before != wanted[key] {
			c.Fields = append(c.Fields, Field{key, &before, new(wanted[key])})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(present)) {
		if _, ok := wanted[key]; !ok && !isState(key) && (keep == nil || !keep(key)) {
			removed = append(removed, Field{key, new(present[key]), nil})
		}
	}
	if p.Prune {
		c.Fields = append(c.Fields, removed...)
	} else if len(removed) > 0 {
		p.Unlisted = append(p.Unlisted, &Change{Action: c.Action, Kind: c.Kind, Name: c.Name, Fields: removed})
	}
}

// compareDynamic returns the changes to the configs of all brokers.
func (p *Plan) compareDynamic(
	ctx context.Context, cl *kgo.Client, wanted map[string]string,
) ([]kadm.AlterConfig, error) {
	if wanted == nil {
		return nil, nil
	}
	present, err := admin.DynamicConfigs(ctx, cl)
	if err != nil {
		return nil, err
	}
	c := &Change{Action: Update, Kind: "dynamic_configs", step: alterDynamic}
	// A cluster stores its min.insync.replicas without being asked.
	p.compare(c, present, wanted, func(key string) bool { return key == metadata.MinInsyncReplicas })
	if len(c.Fields) > 0 {
		p.Changes = append(p.Changes, c)
	}
	for _, f := range c.Fields {
		switch {
		case p.Shorten || !strings.Contains(f.Key, ".retention."):
		case f.After == nil: // The brokers do not describe every value that it hides.
			p.refuse("without %s=%s, the brokers may keep less: allow that with --shorten", f.Key, *f.Before)
		case f.Key == metadata.TrashRetention:
			before, err := admin.TrashRetention(ctx, cl)
			deleted, listErr := admin.ListDeleted(ctx, cl, "")
			if err := cmp.Or(err, listErr); err != nil {
				return nil, err
			}
			if after, _ := strconv.ParseInt(*f.After, 10, 64); after < before {
				p.refuse("%s=%d erases deleted topics earlier, of which the trash has %d: allow that with --shorten",
					f.Key, after, len(deleted))
			}
		}
	}
	return c.configs(), nil
}

// compareTopics also finds the topics that keep less because of the changes to defaults.
func (p *Plan) compareTopics(
	ctx context.Context, cl *kgo.Client, listed []clusterfile.Topic, defaults []kadm.AlterConfig,
) error {
	present, err := readTopics(ctx, cl)
	if err != nil {
		return err
	}
	wanted := map[string]*clusterfile.Topic{}
	for i := range listed {
		t := &listed[i]
		if !metadata.InternalTopic(t.Name) { // Only a file for the simulator has these.
			wanted[t.Name] = t
			p.compareShape(present[t.Name], t)
		}
	}
	var described []string
	for _, name := range slices.Sorted(maps.Keys(present)) {
		switch {
		case wanted[name] != nil, !metadata.InternalTopic(name) && (p.Prune && listed != nil || len(defaults) > 0):
			described = append(described, name)
		case listed != nil && !isReserved(name):
			p.remove(&Change{Action: Delete, Kind: "topic", Name: name})
		}
	}
	if len(defaults) > 0 || p.Prune && listed != nil {
		if err := admin.CheckSeesAllTopics(ctx, cl); err != nil {
			p.refuse("--prune and dynamic_configs affect all topics, but %s", admin.ErrorText(err))
		}
	}
	query := admin.ConfigQuery{Inherited: p.Prune || len(defaults) > 0}
	return query.Visit(ctx, cl, described, func(name string, s admin.Settings) {
		if s.Err != nil {
			p.refuse("cannot read the configs of topic %s: %s", name, admin.ErrorText(s.Err))
			return
		}
		isUnlisted := wanted[name] == nil && listed != nil && !isReserved(name) && s.Value(metadata.OriginConfig) == ""
		if isUnlisted {
			p.removeTopic(name, s)
		}
		if !isUnlisted || !p.Prune {
			p.compareConfigs(name, s, wanted[name], defaults)
		}
	})
}

func (p *Plan) removeTopic(name string, s admin.Settings) {
	c := &Change{Action: Delete, Kind: "topic", Name: name, step: deleteTopics}
	p.remove(c)
	if !p.Prune {
		return
	}
	c.Loss = logs.LossOfDeletion(name)
	if s.Value(metadata.DeletionProtection) == "true" {
		p.refuse("topic %s has %s=true: add it to the file, or remove that config first", name,
			metadata.DeletionProtection)
	}
}

// compareShape creates a topic, or compares its partitions and replicas. present may be nil.
func (p *Plan) compareShape(present, wanted *clusterfile.Topic) {
	c := &Change{Action: Update, Kind: "topic", Name: wanted.Name, step: addPartitions, topic: wanted}
	number := func(n int) *string { return new(strconv.Itoa(n)) }
	if present == nil {
		c.Action, c.step = Create, createTopics
		for i, n := range []int{wanted.Partitions, wanted.Replicas} {
			if n > 0 {
				c.Fields = append(c.Fields, Field{[]string{"partitions", "replicas"}[i], nil, number(n)})
			}
		}
		c.notePlacement()
		p.compare(c, nil, wanted.Configs, nil)
		p.Changes = append(p.Changes, c)
		return
	}
	replicas := wanted.Replicas
	if len(wanted.Placement) > 0 &&
		!slices.ContainsFunc(wanted.Placement, func(ids []int32) bool { return len(ids) != len(wanted.Placement[0]) }) {
		replicas = len(wanted.Placement[0])
	}
	if replicas > 0 && replicas != present.Replicas {
		p.refuse("not all partitions of topic %s have %d replica(s): change the file, or move them with "+
			"'highwater cluster reassign'", wanted.Name, replicas)
	}
	if wanted.Partitions > present.Partitions {
		c.Fields = []Field{{"partitions", number(present.Partitions), number(wanted.Partitions)}}
		c.topic = &clusterfile.Topic{Partitions: wanted.Partitions}
		if wanted.Placement != nil {
			c.topic.Placement = wanted.Placement[present.Partitions:]
			c.notePlacement()
		}
		p.Changes = append(p.Changes, c)
	} else if wanted.Partitions > 0 && wanted.Partitions < present.Partitions {
		p.refuse("topic %s has %d partitions, which cannot be reduced to %d: change the file", wanted.Name,
			present.Partitions, wanted.Partitions)
	}
}

// notePlacement adds the replicas of the partitions that c creates, if the file names them.
func (c *Change) notePlacement() {
	if c.topic.Placement != nil {
		c.Fields = append(c.Fields, Field{"placement", nil, new(fmt.Sprint(c.topic.Placement))})
	}
}

// compareConfigs adds the change to the configs of a topic, for which wanted is nil if only defaults affect it.
func (p *Plan) compareConfigs(name string, s admin.Settings, wanted *clusterfile.Topic, defaults []kadm.AlterConfig) {
	c := &Change{Action: Update, Kind: "topic", Name: name, step: alterTopics}
	if wanted != nil {
		present, implicit := s.Overrides()
		p.compare(c, present, wanted.Configs, func(key string) bool { return slices.Contains(implicit, key) })
	}
	if len(c.Fields) == 0 && len(defaults) == 0 {
		return
	}
	before, between, after := s.After(nil, nil), s.After(c.configs(), nil), s.After(c.configs(), defaults)
	c.Loss = logs.LossOfChange(name, before, after)
	switch {
	case len(c.Fields) == 0:
		c.step = followDefaults
	case logs.LossOfChange(name, before, between) != nil && logs.LossOfChange(name, after, between) != nil:
		c.step = alterTopicsLate // It would keep less for as long as it has the old defaults.
	}
	if len(c.Fields) > 0 || c.Loss != nil {
		p.Changes = append(p.Changes, c)
	}
}

func (p *Plan) compareACLs(ctx context.Context, cl *kgo.Client, wanted []event.ACL) error {
	present, err := readACLs(ctx, cl)
	if err == nil && present == nil && len(wanted) > 0 {
		p.refuse("the file has ACLs, but the cluster has no authorizer: set authorizer.class.name on the brokers")
	}
	// missing returns a change for each ACL that others lacks. Its step is one for ACLs that allow, and another else.
	missing := func(acls, others []event.ACL, action string, allow, deny step) (changes []*Change) {
		seen := map[event.ACL]bool{}
		for _, a := range others {
			seen[a] = true
		}
		for _, a := range acls {
			if seen[a] {
				continue
			}
			c := &Change{Action: action, Kind: "acl", Name: clusterfile.FormatACL(a, a.Operation), step: allow, acl: a}
			if a.Permission == event.ACLDeny {
				c.step = deny
			}
			changes, seen[a] = append(changes, c), true
		}
		return changes
	}
	for _, c := range missing(wanted, present, Create, createAllows, createDenials) {
		if err := c.adminACL().Check(); err != nil {
			p.refuse("%s: %v", c, err)
		}
		p.Changes = append(p.Changes, c)
	}
	for _, c := range missing(present, wanted, Delete, deleteAllows, deleteDenials) {
		p.remove(c)
	}
	return err
}

func (p *Plan) compareQuotas(
	ctx context.Context, cl *kgo.Client, wanted map[metadata.QuotaEntity]map[string]float64,
) error {
	present, err := readQuotas(ctx, cl)
	texts := func(values map[string]float64) map[string]string {
		formatted := map[string]string{}
		for key, n := range values {
			formatted[key] = strconv.FormatFloat(n, 'f', -1, 64)
		}
		return formatted
	}
	entities := map[string]metadata.QuotaEntity{}
	for _, e := range slices.AppendSeq(slices.Collect(maps.Keys(present)), maps.Keys(wanted)) {
		entities[clusterfile.FormatEntity(e)] = e
	}
	for _, name := range slices.Sorted(maps.Keys(entities)) {
		e := entities[name]
		c := &Change{Action: Update, Kind: "quota", Name: name, step: alterQuotas, entity: e}
		if wanted[e] == nil {
			c.Action = Delete
		} else if present[e] == nil {
			c.Action = Create
			if err := cmp.Or(admin.CheckName("user", e.User), admin.CheckName("client ID", e.ClientID)); err != nil {
				p.refuse("%s: %v", c, err)
			}
		}
		p.compare(c, texts(present[e]), texts(wanted[e]), nil)
		if len(c.Fields) > 0 {
			p.Changes = append(p.Changes, c)
		}
	}
	return err
}
