package model

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// decision is a request that the controller has decided.
type decision struct {
	*checker
	before, after *metadata.Image
	refusals      []event.Code // one for each rule that the request breaks
}

func (d *decision) refuseIf(broken bool, code event.Code) {
	if broken {
		d.refusals = append(d.refusals, code)
	}
}

// Decided implements broker.DecisionObserver.
func (c *checker) Decided(im *metadata.Image, request event.Body, records []metadata.Record, reply event.Body) {
	decide := func() *decision { return &decision{checker: c, before: im, after: controller.Draft(im, records)} }
	switch req := request.(type) {
	case *event.CreateACLs, *event.DeleteACLs:
		c.drafts = append(c.drafts, decide().after)
	case *event.AlterConfigs:
		d, change := decide(), &req.Resources[0]
		c.drafts = append(c.drafts, d.after)
		if change.Type == event.ResourceMirror && len(req.Resources) == 1 && !req.Replace {
			d.checkMirror(change, req.ValidateOnly, firstCode(reply))
		} else if !sameOrigin(d.before, d.after, change.Name) {
			c.failf(property.MirrorAdministration, "%v changes the origin of the topic", *req)
		}
	case *event.CreateTopics:
		d, name := decide(), req.Topics[0].Name
		if !sameOrigin(d.before, d.after, name) && !isMirrored(d.after, name) {
			c.failf(property.MirrorAdministration, "topic %s is created for a mirror that has ended", name)
		}
	}
}

func sameOrigin(a, b *metadata.Image, topic string) bool {
	return originOf(a, topic).String() == originOf(b, topic).String()
}

// checkMirror checks the response to a change of a mirror, and the configs that result from it.
func (d *decision) checkMirror(change *event.ConfigAlteration, validateOnly bool, code event.Code) {
	old, got := definitionOf(d.before, change.Name), definitionOf(d.after, change.Name)
	d.refuseIf(metadata.BadTopicName(change.Name) != "", event.CodeInvalidRequest)

	want, revised := maps.Clone(old.configs), false
	topic, onTopic := "", len(change.Ops) == 1
	if onTopic {
		topic, onTopic = strings.CutPrefix(change.Ops[0].Key, metadata.MirrorTopicPrefix)
	}
	origin := originOf(d.before, topic)
	switch {
	case onTopic && change.Ops[0].Op == event.ConfigDelete:
		d.refuseIf(!isActive(d.before, origin) || origin.Mirror != old.name, event.CodeInvalidConfig)
		origin.MirrorID = 0
	case onTopic:
		origin, revised = d.failBack(&old, topic, change.Ops[0].Value), true
	default:
		revised = d.alter(&old, change.Ops, want)
	}

	if accepted := code == event.CodeNone; accepted != (len(d.refusals) == 0) ||
		!accepted && !slices.Contains(d.refusals, code) {
		d.failf(property.MirrorAdministration, "%v gets %s, expected the refusals %v for a mirror with %s", *change,
			code, d.refusals, old.String())
		return
	}
	if code != event.CodeNone || validateOnly {
		want, revised, origin = old.configs, false, originOf(d.before, topic)
	}
	if revised { // The revision exceeds that of every earlier mirror with the name, too.
		want[metadata.MirrorRevision] = strconv.FormatInt(max(got.revision, old.revision+1, d.before.Offset()), 10)
		want[metadata.MirrorID] = want.text(metadata.MirrorID, want[metadata.MirrorRevision])
	}
	if !maps.Equal(got.configs, want) || originOf(d.after, topic).String() != origin.String() {
		d.failf(property.MirrorAdministration, "%v results in %s and the origin %q, expected %s and %q", *change,
			got.String(), originOf(d.after, topic).String(), want.String(), origin.String())
	}
}

// alter applies ops to next, which starts as the configs of old. It reports whether that is a new revision.
func (d *decision) alter(old *definition, ops []event.ConfigOp, next configs) (revised bool) {
	given := map[string]bool{}
	for _, op := range ops {
		d.refuseIf(given[op.Key], event.CodeInvalidRequest)
		given[op.Key] = true
		current, isSet := next[op.Key]
		changes := isSet
		switch {
		case op.Key == metadata.MirrorRevision:
			d.refuseIf(!isSet || op.Value != current, event.CodeInvalidUpdateVersion)
			continue
		case op.Key == metadata.MirrorState && op.Op == event.ConfigDelete:
			d.refuseIf(!old.promoted() && len(old.topics(d.before)) > 0, event.CodePolicyViolation)
			clear(next)
			return false
		case op.Op != event.ConfigDelete:
			d.checkValue(op)
			changes = !isSet || current != op.Value || isSecret(op.Key)
		}
		d.refuseIf(op.Key == metadata.MirrorID, event.CodeInvalidConfig)
		next.apply([]event.ConfigOp{op})
		revised = revised || changes && !strings.HasPrefix(op.Key, metadata.MirrorStatusPrefix)
	}
	if old.exists() && !revised {
		return false
	}
	d.refuseIf(old.promoted(), event.CodePolicyViolation)
	d.refuseIf(redirectsSecret(old.configs, next, given) || !isComplete(next), event.CodeInvalidConfig)
	return true
}

// checkValue adds the refusals of an operation that does not delete its key.
func (d *decision) checkValue(op event.ConfigOp) {
	between := func(low, high int64) bool {
		n, err := strconv.ParseInt(op.Value, 10, 64)
		return err == nil && low <= n && n <= high
	}
	oneOf := func(values string) bool { return slices.Contains(strings.Fields(values), op.Value) }
	valid := slices.ContainsFunc(metadata.MirrorConfigs(), func(c metadata.ConfigDef) bool { return c.Name == op.Key })
	switch op.Key {
	case metadata.MirrorRate:
		valid = between(0, 1<<40)
	case metadata.MirrorReplicas:
		valid = between(1, 32767)
	case metadata.MirrorRefresh:
		valid = between(100, 3_600_000)
	case metadata.MirrorQuietPeriod:
		valid = between(1000, 3_600_000)
	case metadata.MirrorState:
		valid = oneOf("running paused promoting promoted") // No run restores a backup.
	case metadata.MirrorProtocol:
		valid = oneOf("PLAINTEXT SSL SASL_PLAINTEXT SASL_SSL")
	case metadata.MirrorHostnameCheck:
		valid = oneOf("https none")
	case metadata.MirrorMechanism:
		valid = oneOf("PLAIN SCRAM-SHA-256 SCRAM-SHA-512 OAUTHBEARER")
	}
	d.refuseIf(op.Op != event.ConfigSet || op.Null, event.CodeInvalidRequest)
	d.refuseIf(!valid || len(op.Value) > metadata.MaxMirrorValue, event.CodeInvalidConfig)
}

// isSecret reports whether the value of a mirror's config must never be shown.
func isSecret(key string) bool {
	switch key {
	case metadata.MirrorUser, metadata.MirrorPassword, metadata.MirrorToken, metadata.MirrorTokenEndpoint,
		metadata.MirrorRoots, metadata.MirrorChain, metadata.MirrorKey, metadata.MirrorRegistryUser:
		return true
	}
	return false
}

// redirectsSecret reports whether a change of the connection keeps a credential that the request has not given.
func redirectsSecret(old, next configs, given map[string]bool) bool {
	defaults := configs{
		metadata.MirrorProtocol: "PLAINTEXT", metadata.MirrorMechanism: "SCRAM-SHA-512",
		metadata.MirrorHostnameCheck: "https",
	}
	moves := slices.ContainsFunc(slices.Sorted(maps.Keys(given)), func(key string) bool {
		connects := isSecret(key) || defaults[key] != "" || key == metadata.MirrorServers ||
			key == metadata.MirrorScope || key == metadata.MirrorRegistry
		return connects && old.text(key, defaults[key]) != next.text(key, defaults[key])
	})
	credentials := []string{
		metadata.MirrorPassword, metadata.MirrorToken, metadata.MirrorKey, metadata.MirrorRegistryUser,
	}
	return moves && slices.ContainsFunc(credentials, func(key string) bool { return old[key] != "" && !given[key] })
}

var (
	serverList  = regexp.MustCompile(`^[^,:]+:[1-9]\d*(,[^,:]+:[1-9]\d*)*$`)
	copyList    = regexp.MustCompile(`^((users|acls|quotas)(,|$))*$`)
	registryURL = regexp.MustCompile(`^(https?://[^@?#]*)?$`)
)

// isComplete reports whether configs describe a mirror that can run.
func isComplete(c configs) bool {
	for _, key := range [...]string{
		metadata.MirrorTopics, metadata.MirrorExclude, metadata.MirrorGroups, metadata.MirrorExcludeGroups,
		metadata.MirrorSkipDeleted, metadata.MirrorSkipCompacted, metadata.MirrorLocal,
	} {
		if _, err := regexp.Compile(c[key]); err != nil {
			return false
		}
	}
	hasCredentials := c[metadata.MirrorUser] != "" && c[metadata.MirrorPassword] != ""
	if c[metadata.MirrorMechanism] == "OAUTHBEARER" && c[metadata.MirrorTokenEndpoint] == "" {
		hasCredentials = c[metadata.MirrorToken] != ""
	}
	return c[metadata.MirrorTopics] != "" && c[metadata.MirrorState] != "" &&
		(hasCredentials || !strings.HasPrefix(c[metadata.MirrorProtocol], "SASL_")) &&
		serverList.MatchString(c[metadata.MirrorServers]) && copyList.MatchString(c[metadata.MirrorCopy]) &&
		registryURL.MatchString(c[metadata.MirrorRegistry])
}

// failBack adds the refusals of a failback, and returns the origin that it gives the topic.
func (d *decision) failBack(def *definition, topic, text string) metadata.Origin {
	f, wellFormed := metadata.ParseFailback(text)
	t := d.before.TopicNamed(topic)
	changed := t == nil || t.ID != f.Topic || int(t.Count()) != len(f.Partitions)
	d.refuseIf(!wellFormed, event.CodeInvalidConfig)
	d.refuseIf(changed, event.CodeInvalidUpdateVersion)
	d.refuseIf(def.state != metadata.MirrorRunning && !def.paused() || isMirrored(d.before, topic) ||
		configsOf(d.before, event.ResourceTopic, topic)[metadata.DeletionProtection] == "true" ||
		metadata.InternalTopic(topic) && topic != metadata.SchemasTopic ||
		slices.Contains(f.Origin.Clusters, d.before.ClusterID()), event.CodePolicyViolation)
	for i := 0; !changed && i < len(f.Partitions); i++ {
		p, cut := t.Partition(int32(i)), f.Partitions[i]
		emptied := cut.Offset == 0 && p.Tier.Start == p.Tier.End
		d.refuseIf(p.Leader < 0 || cut.Epoch != p.LeaderEpoch+1, event.CodeInvalidUpdateVersion)
		d.refuseIf(p.IsReassigning(), event.CodeReassignmentInProgress)
		d.refuseIf(p.Tier.End > 0 && p.Tier.End >= cut.Offset && !emptied, event.CodePolicyViolation)
	}
	f.Origin.Mirror, f.Origin.MirrorID = def.name, def.id
	return f.Origin
}
