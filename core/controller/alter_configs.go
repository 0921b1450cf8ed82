package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// AlterConfigs handles AlterConfigs and IncrementalAlterConfigs (KIP-133, KIP-226, KIP-339). It returns the records
// to commit and the response to send afterwards. Each resource changes atomically. ValidateOnly produces no records.
func (c *Controller) AlterConfigs(im *metadata.Image, req *event.AlterConfigs) ([]metadata.Record,
	*event.AlterConfigsReply) {
	draft, records, bytes := im, []metadata.Record(nil), c.cfg.MaxBytes
	reply := &event.AlterConfigsReply{Resources: make([]event.ConfigAlterationReply, len(req.Resources))}
	for i := range req.Resources {
		r, out := &req.Resources[i], &reply.Resources[i]
		out.Type, out.Name = r.Type, r.Name
		if len(req.Resources) > c.cfg.MaxTopics {
			out.Code, out.Reason = event.CodePolicyViolation,
				fmt.Sprintf("A request may change the configuration of at most %d resources.", c.cfg.MaxTopics)
			continue
		}
		changes, rej := c.alterResource(draft, r, req.Replace)
		if len(changes) > 0 && r.Type == event.ResourceTopic {
			rej = c.checkTiering(draft, Draft(draft, changes), r.Name)
		}
		if len(changes) > 0 && r.Type == event.ResourceBroker {
			rej = c.checkBrokerChanges(draft, r.Name, changes)
		}
		if len(changes) > 0 && (r.Type == event.ResourceTopic || r.Type == event.ResourceBroker ||
			r.Type == event.ResourceBrokerLogger) {
			elrChanges := clearStaleELRs(Draft(draft, changes), r)
			if mutant.Enabled(mutant.ControllerELRKeptByConfig) {
				elrChanges = nil
			}
			changes = append(changes, elrChanges...)
		}
		switch {
		case countResource(req.Resources, r) > 1:
			rej = reject(event.CodeInvalidRequest, "Each resource must appear at most once.")
		case rej == nil && encodedSize(changes) > bytes:
			rej = reject(event.CodePolicyViolation,
				"The changes do not fit in one metadata batch: split them into several requests.")
		}
		if rej != nil {
			out.Code, out.Reason = rej.code, rej.reason
			continue
		}
		bytes -= encodedSize(changes)
		draft = Draft(draft, changes)
		if !req.ValidateOnly {
			records = append(records, changes...)
		}
	}
	return records, reply
}

// checkBrokerChanges applies the rules for the configs of a broker resource that depend on more than one value.
func (c *Controller) checkBrokerChanges(im *metadata.Image, name string, changes []metadata.Record) *rejection {
	after, b := Draft(im, changes), brokerNamed(im, name)
	for _, change := range changes {
		r := change.(*metadata.ConfigRecord)
		if reason := c.cfg.Settings.CheckBrokerChange(after, b, r.Key, r.Null); reason != "" {
			return &rejection{event.CodeInvalidRequest, reason}
		}
	}
	return checkCordonChange(im, name, changes)
}

func countResource(resources []event.ConfigAlteration, r *event.ConfigAlteration) int {
	n := 0
	for i := range resources {
		if resources[i].Type == r.Type && resources[i].Name == r.Name {
			n++
		}
	}
	return n
}

// clearStaleELRs empties the ELR of partitions whose ISR satisfies min.insync.replicas after the change r. Those
// partitions resume committing, so their ELR members would fall behind.
func clearStaleELRs(im *metadata.Image, r *event.ConfigAlteration) (records []metadata.Record) {
	minISR, topics := im.MinISR(), im.StoredTopics()
	if r.Type == event.ResourceTopic {
		topics = slices.Values([]*metadata.Topic{im.TopicNamed(r.Name)})
	}
	for t := range topics {
		for p := range t.Partitions() {
			if len(p.ELR) > 0 {
				s := newPartitionChange(minISR, t, p)
				s.setISR(p.ISR)
				records = s.appendIfChanged(records)
			}
		}
	}
	return records
}

// configChange collects the config records for one resource.
type configChange struct {
	settings *metadata.Settings
	kind     int8
	name     string
	set      []event.ConfigEntry // the resource's overrides before the change
	records  []metadata.Record
	cordoned string // the effective cordoned.log.dirs of a broker resource
}

// alterResource validates all operations on one resource and returns records for those that change a value.
func (c *Controller) alterResource(
	im *metadata.Image, r *event.ConfigAlteration, replace bool,
) ([]metadata.Record, *rejection) {
	if r.Type == event.ResourceBrokerLogger && !replace {
		return c.alterLogger(im, r)
	}
	if f := metadata.CheckFormerResource(r.Type); f.Code != event.CodeNone {
		return nil, &rejection{f.Code, f.Reason}
	}
	if rej := checkResource(im, r); rej != nil {
		return nil, rej
	}
	a := &configChange{
		settings: c.cfg.Settings.At(im, c.cfg.Node), kind: r.Type, name: r.Name, set: im.Configs(r.Type, r.Name),
	}
	if b := brokerNamed(im, r.Name); b != nil && r.Type == event.ResourceBroker {
		a.cordoned = im.Cordoned(b)
	}
	if mutant.Enabled(mutant.ConfigReset) {
		replace = true
	}
	if replace {
		a.removeOthers(im, r.Ops)
	}
	for i, op := range r.Ops {
		if mentions(r.Ops[:i], op.Key) {
			return nil, reject(event.CodeInvalidRequest, "Configuration %s is given twice.", op.Key)
		}
		if rej := a.apply(op); rej != nil {
			return nil, rej
		}
	}
	a.makeExplicit(r.Ops)
	return a.records, nil
}

func mentions(ops []event.ConfigOp, key string) bool {
	return slices.ContainsFunc(ops, func(op event.ConfigOp) bool { return op.Key == key })
}

// removeOthers deletes the overrides that ops do not mention. Implicit ones stay, because the client has seen them as
// defaults and does not mean to change them. So do the required ones, and the state of commands.
func (a *configChange) removeOthers(im *metadata.Image, ops []event.ConfigOp) {
	kept := append(metadata.ImplicitKeys(a.set), metadata.ImplicitConfigs)
	for _, entry := range a.set {
		key := entry.Key
		if !mentions(ops, key) && !slices.Contains(kept, key) && !a.isRequired(key) && !a.isCommandState(im, key) {
			a.addRecord(key, "", true)
		}
	}
}

// isCommandState reports whether key belongs to a drain, a maintenance or a reassignment in progress. A throttle does
// so only until its reassignment ends, because older tools then remove it by leaving it out.
func (a *configChange) isCommandState(im *metadata.Image, key string) bool {
	if mutant.Enabled(mutant.CommandStateReplaced) {
		return false
	}
	switch key {
	case metadata.CordonedDirs, metadata.HealingPausedUntil:
		return true
	case metadata.LeaderThrottledReplicas, metadata.FollowerThrottledReplicas:
		return a.kind == event.ResourceTopic && hasRequestedMove(im.TopicNamed(a.name))
	case metadata.LeaderThrottledRate, metadata.FollowerThrottledRate:
		for t := range im.Topics() {
			if hasRequestedMove(t) {
				return true
			}
		}
	}
	return false
}

// hasRequestedMove reports whether a partition of t is being reassigned, other than by self-healing.
func hasRequestedMove(t *metadata.Topic) bool {
	for p := range t.Partitions() {
		if p.IsReassigning() && !p.IsHealing() {
			return true
		}
	}
	return false
}

// isRequired reports whether the cluster writes key for its own safety. Once stored, such a value can only be set.
//
//   - Without the default min.insync.replicas of all brokers, one disk could lose a committed record. Kafka has the
//     same rule (KIP-966).
//   - The transaction log has a minimum of its own, which can be higher.
//   - The schema registry refuses writes unless its topic is compacted, and tools that copy an internal topic rely on
//     its cleanup.policy.
func (a *configChange) isRequired(key string) bool {
	switch a.kind {
	case event.ResourceBroker:
		return a.name == "" && key == metadata.MinInsyncReplicas
	case event.ResourceTopic:
		return a.name == metadata.TransactionsTopic && key == metadata.MinInsyncReplicas ||
			metadata.InternalTopic(a.name) && key == "cleanup.policy"
	}
	return false
}

// makeExplicit removes the keys of ops from metadata.ImplicitConfigs, unless ops set that list themselves.
func (a *configChange) makeExplicit(ops []event.ConfigOp) {
	before := metadata.ImplicitKeys(a.set)
	after := slices.DeleteFunc(slices.Clone(before), func(key string) bool { return mentions(ops, key) })
	if len(after) < len(before) && !mentions(ops, metadata.ImplicitConfigs) {
		a.addRecord(metadata.ImplicitConfigs, metadata.ImplicitList(after), len(after) == 0)
	}
}

// alterLogger changes the root logger of a broker (KIP-412), which is its logging.level.
func (c *Controller) alterLogger(im *metadata.Image, r *event.ConfigAlteration) ([]metadata.Record, *rejection) {
	broker := &event.ConfigAlteration{Type: event.ResourceBroker, Name: r.Name}
	for _, op := range r.Ops {
		if op.Key != metadata.RootLogger {
			return nil, reject(event.CodeInvalidConfig, "Logger %s does not exist: the only logger is root.", op.Key)
		}
		op.Key, op.Value = metadata.LoggingLevel, strings.ToLower(op.Value)
		switch op.Value {
		case "trace":
			op.Value = "debug"
		case "fatal":
			op.Value = "error"
		}
		broker.Ops = append(broker.Ops, op)
	}
	return c.alterResource(im, broker, false)
}

// brokerNamed returns the registered broker whose ID has the canonical decimal form name, or nil.
func brokerNamed(im *metadata.Image, name string) *metadata.Broker {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil || strconv.FormatInt(id, 10) != name {
		return nil
	}
	return im.Broker(event.NodeID(id))
}

// checkResource rejects a resource that does not exist or cannot be configured.
func checkResource(im *metadata.Image, r *event.ConfigAlteration) *rejection {
	switch r.Type {
	case event.ResourceTopic:
		if r.Name == "" {
			return reject(event.CodeInvalidRequest,
				"Default topic resources are not allowed: set topic defaults on the broker resource.")
		}
		if reason := metadata.BadTopicName(r.Name); reason != "" {
			return reject(event.CodeInvalidTopic, "Topic %q is illegal: %s.", r.Name, reason)
		}
		if im.TopicNamed(r.Name) == nil {
			return reject(event.CodeUnknownTopicOrPartition, "Topic %q does not exist.", r.Name)
		}
	case event.ResourceBroker:
		if r.Name == "" {
			return nil
		}
		if brokerNamed(im, r.Name) == nil && !clearsFormerBroker(im, r) {
			return reject(event.CodeInvalidRequest,
				"No broker %q is registered: name a registered broker, or none for all brokers.",
				r.Name)
		}
	case event.ResourceGroup: // the group need not exist
		if r.Name == "" {
			return reject(event.CodeInvalidRequest, "Default group resources are not allowed.")
		}
	case event.ResourceClientMetrics:
		if r.Name == "" {
			return reject(event.CodeInvalidRequest, "A client metrics subscription needs a name.")
		}
	case event.ResourceBrokerLogger:
		return reject(event.CodeInvalidRequest,
			"Changing logger levels (BROKER_LOGGER) needs IncrementalAlterConfigs.")
	default:
		return reject(event.CodeInvalidRequest, "Resource type %d does not support configuration.", r.Type)
	}
	return nil
}

// apply validates one operation and adds a record if it changes the value.
func (a *configChange) apply(op event.ConfigOp) *rejection {
	if op.Null && op.Op != event.ConfigDelete {
		return reject(event.CodeInvalidRequest, "Null value not supported for: %s", op.Key)
	}
	value := op.Value
	switch op.Op {
	case event.ConfigSet:
	case event.ConfigDelete:
		return a.remove(op.Key)
	case event.ConfigAppend, event.ConfigSubtract:
		if rej := a.checkKey(op.Key); rej != nil {
			return rej
		}
		if limit := metadata.MaxValue(op.Key); len(op.Value) > limit {
			return reject(event.CodeInvalidConfig, "Invalid value for configuration %s: it is longer than %d bytes.",
				op.Key, limit)
		}
		now, ok := a.settings.List(a.kind, op.Key, a.set)
		if op.Key == metadata.CordonedDirs { // the controller's own value says nothing about another broker
			now, op.Value = a.cordoned, trimSlashes(op.Value)
		}
		if !ok {
			return reject(event.CodeInvalidConfig,
				"Cannot append to or subtract from configuration %s: it is not a list.",
				op.Key)
		}
		value = editList(now, op.Value, op.Op == event.ConfigAppend)
	default:
		return reject(event.CodeInvalidRequest, "Unknown operation %d on configuration %s.", op.Op, op.Key)
	}
	if op.Key == metadata.CordonedDirs {
		value = trimSlashes(value)
	}
	parse := metadata.ParseTopicConfig
	switch a.kind {
	case event.ResourceGroup:
		parse = metadata.ParseGroupConfig
	case event.ResourceClientMetrics:
		parse = metadata.ParseClientMetricsConfig
	case event.ResourceBroker:
		parse = metadata.ParseBrokerConfig
	}
	value, code, reason := parse(event.ConfigEntry{Key: op.Key, Value: value}, a.settings)
	if code != event.CodeNone {
		return &rejection{code, reason}
	}
	if current, found := a.find(op.Key); !found || current != value {
		a.addRecord(op.Key, value, false)
	}
	return nil
}

// checkKey rejects unknown keys and static broker keys.
func (a *configChange) checkKey(key string) *rejection {
	check := metadata.KnownTopicConfig
	switch a.kind {
	case event.ResourceGroup:
		check = metadata.KnownGroupConfig
	case event.ResourceClientMetrics:
		check = metadata.KnownClientMetricsConfig
	case event.ResourceBroker:
		check = a.settings.CheckDynamic
	}
	code, reason := check(key)
	if code == event.CodeNone {
		return nil
	}
	return &rejection{code, reason}
}

// remove deletes an override. A key that is set can be deleted even if this version no longer defines it.
func (a *configChange) remove(key string) *rejection {
	value, found := a.find(key)
	if !found {
		return a.checkKey(key)
	}
	if a.isRequired(key) {
		return reject(event.CodeInvalidConfig,
			"The %s of %s, now %s, cannot be removed: set it to the value that you want.",
			key, cmp.Or(a.name, "the cluster"), value)
	}
	a.addRecord(key, "", true)
	return nil
}

func (a *configChange) find(key string) (value string, found bool) {
	for _, entry := range a.set {
		if entry.Key == key {
			return entry.Value, true
		}
	}
	return "", false
}

func (a *configChange) addRecord(key, value string, null bool) {
	a.records = append(a.records, &metadata.ConfigRecord{
		Type: a.kind, Name: a.name, Key: key, Value: value, Null: null,
	})
}

// editList adds elements to a comma-separated list, skipping duplicates, or removes them.
func editList(list, elements string, add bool) string {
	skip := map[string]bool{"": true}
	if add {
		list += "," + elements
	} else {
		for element := range strings.SplitSeq(elements, ",") {
			skip[strings.TrimSpace(element)] = true
		}
	}
	var out []string
	for element := range strings.SplitSeq(list, ",") {
		element = strings.TrimSpace(element)
		if !skip[element] {
			out, skip[element] = append(out, element), true
		}
	}
	return strings.Join(out, ",")
}
