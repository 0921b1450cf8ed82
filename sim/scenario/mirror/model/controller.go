package model

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// decision is a request that the controller has decided.
type decision struct {
	*checker
	before, after *metadata.Image
	refusals      []event.Code // one for each rule that the request breaks

	// These are the expected results if the controller accepts the request.
	want    definition
	revised bool   // The mirror gets a new revision.
	topic   string // It is "" unless the request sets an origin.
	origin  event.Origin
}

func (d *decision) refuseIf(broken bool, code event.Code) {
	if broken {
		d.refusals = append(d.refusals, code)
	}
}

// Decided implements active.DecisionObserver.
func (c *checker) Decided(im *metadata.Image, request event.Body, records []metadata.Record, reply event.Body) {
	d := &decision{checker: c, before: im}
	name, _ := mirrorOf(request)
	switch request.(type) {
	case *event.CreateACLs, *event.DeleteACLs, *event.AlterConfigs, *event.CreateTopics, *event.CreateMirrorTopic:
	default:
		if name == "" {
			return
		}
	}
	d.after = controller.Draft(im, records)
	c.drafts = append(c.drafts, d.after)
	if name != "" {
		c.cl.Count(property.MirrorAdministration)
		d.checkMirror(request, cluster.FirstError(reply))
	}
	if req, ok := request.(*event.CreateMirrorTopic); ok && len(records) > 0 {
		d.topic, d.origin = req.Name, req.Origin
		if !isActive(im, req.Origin) {
			c.failf(property.MirrorAdministration, "topic %s is created for a mirror that has ended", req.Name)
		}
	}
	for t := range d.after.Topics() {
		want := originOf(im, t.Name)
		if t.Name == d.topic {
			want = d.origin
		}
		if got := originOf(d.after, t.Name); !reflect.DeepEqual(got, want) {
			c.failf(property.MirrorAdministration, "%v gives %s the origin %v, not %v", request, t.Name, got, want)
		}
	}
}

// mirrorOf returns the name of the mirror that a request changes, or "".
func mirrorOf(request event.Body) (name string, validateOnly bool) {
	switch req := request.(type) {
	case *event.CreateMirror:
		return req.Mirror, req.ValidateOnly
	case *event.AlterMirror:
		return req.Mirror, req.ValidateOnly
	case *event.PromoteMirror:
		return req.Mirror, req.ValidateOnly
	case *event.PromoteTopic:
		return req.Mirror, req.ValidateOnly
	case *event.DeleteMirror:
		return req.Mirror, req.ValidateOnly
	case *event.FailBack:
		return req.Origin.Mirror, req.ValidateOnly
	case *event.ReportMirror:
		return req.Mirror, false
	}
	return "", false
}

// checkMirror checks the response to a change of a mirror, and the definition that results from it.
func (d *decision) checkMirror(request event.Body, code event.Code) {
	name, validateOnly := mirrorOf(request)
	old, got := definitionOf(d.before, name), definitionOf(d.after, name)
	d.want = definitionOf(d.before, name)
	d.expect(&old, request)
	if accepted := code == event.CodeNone; accepted != (len(d.refusals) == 0) ||
		!accepted && !slices.Contains(d.refusals, code) {
		d.failf(property.MirrorAdministration, "%v gets %s, expected the refusals %v for a mirror that is %q with %s",
			request, code, d.refusals, old.state, old.String())
		return
	}
	if code != event.CodeNone || validateOnly {
		d.want, d.revised, d.topic = old, false, ""
	}
	if d.revised { // The revision exceeds that of every earlier mirror with the name, too.
		d.want.revision = max(got.revision, old.revision+1, d.before.Offset())
		d.want.id = cmp.Or(old.id, d.want.revision)
	}
	if !reflect.DeepEqual(got, d.want) {
		d.failf(property.MirrorAdministration, "%v results in %+v, not %+v", request, got, d.want)
	}
}

// expect finds the refusals and the results of a request for the mirror old.
func (d *decision) expect(old *definition, request event.Body) {
	mustExist := true
	switch req := request.(type) {
	case *event.CreateMirror:
		mustExist = false
		d.refuseIf(old.exists(), event.CodeDuplicateResource)
		d.refuseIf(metadata.BadTopicName(old.name) != "" || !isSettable(req.State), event.CodeInvalidRequest)
		d.alter(old, req.State, req.Configs)
	case *event.AlterMirror:
		d.refuseIf(req.State != "" && !isSettable(req.State), event.CodeInvalidRequest)
		d.alter(old, cmp.Or(req.State, old.state), req.Configs)
	case *event.PromoteMirror:
		d.refuseIf(!old.promoted() && req.Revision != 0 && req.Revision != old.revision, event.CodeInvalidUpdateVersion)
		if req.Force || old.promoted() {
			d.alter(old, metadata.MirrorPromoted, nil)
		} else {
			d.alter(old, metadata.MirrorPromoting, nil)
		}
	case *event.ReportMirror:
		d.refuseIf(req.Status.Revision != old.revision || d.hasOtherSource(old, req.Status.SourceCluster),
			event.CodeInvalidUpdateVersion)
		if req.Promote {
			d.alter(old, metadata.MirrorPromoted, nil)
		}
	case *event.DeleteMirror:
		d.refuseIf(!old.promoted() && len(old.topics(d.before)) > 0, event.CodePolicyViolation)
		d.want = definition{configs: configs{}, name: old.name}
	case *event.PromoteTopic:
		d.topic, d.origin = req.Topic, originOf(d.before, req.Topic)
		d.refuseIf(!isActive(d.before, d.origin) || d.origin.Mirror != old.name, event.CodeInvalidConfig)
		d.origin.MirrorID = 0
	case *event.FailBack:
		mustExist = !req.ValidateOnly
		d.failBack(old, req)
	}
	d.refuseIf(mustExist && !old.exists(), event.CodeResourceNotFound)
}

// isSettable reports whether a request may name a state. No run restores a backup.
func isSettable(state string) bool {
	return state == metadata.MirrorRunning || state == metadata.MirrorPaused
}

func (d *decision) hasOtherSource(def *definition, cluster string) bool {
	m, _ := d.before.Mirror(def.name)
	return cmp.Or(m.Status.SourceCluster, cluster) != cluster
}

// alter applies a state and changes of configs to d.want.
func (d *decision) alter(old *definition, state string, changes []event.ConfigEntry) {
	next, given, setsSecret := d.want.configs, map[string]bool{}, false
	for _, c := range changes {
		d.refuseIf(given[c.Key], event.CodeInvalidRequest)
		d.refuseIf(!isValid(c), event.CodeInvalidConfig)
		given[c.Key] = true
		delete(next, c.Key)
		if !c.Null {
			next[c.Key] = c.Value
			setsSecret = setsSecret || isSecret(c.Key)
		}
	}
	d.want.state = state
	d.revised = state != old.state || !maps.Equal(next, old.configs) || setsSecret
	d.refuseIf(d.revised && old.promoted(), event.CodePolicyViolation)
	d.refuseIf(redirectsSecret(old.configs, next, given) || !isComplete(next), event.CodeInvalidConfig)
}

// isValid reports whether a config may be set to a value, or deleted.
func isValid(op event.ConfigEntry) bool {
	between := func(low, high int64) bool {
		n, err := strconv.ParseInt(op.Value, 10, 64)
		return err == nil && low <= n && n <= high
	}
	oneOf := func(values string) bool { return slices.Contains(strings.Fields(values), op.Value) }
	valid := slices.ContainsFunc(metadata.MirrorConfigs(), func(c metadata.ConfigDef) bool { return c.Name == op.Key })
	if op.Null {
		return valid
	}
	switch op.Key {
	case metadata.MirrorRate:
		valid = between(0, 1<<40)
	case metadata.MirrorReplicas:
		valid = between(1, 32767)
	case metadata.MirrorRefresh:
		valid = between(100, 3_600_000)
	case metadata.MirrorQuietPeriod:
		valid = between(1000, 3_600_000)
	case metadata.MirrorProtocol:
		valid = oneOf("PLAINTEXT SSL SASL_PLAINTEXT SASL_SSL")
	case metadata.MirrorHostnameCheck:
		valid = oneOf("https none")
	case metadata.MirrorMechanism:
		valid = oneOf("PLAIN SCRAM-SHA-256 SCRAM-SHA-512 OAUTHBEARER")
	}
	return valid && len(op.Value) <= metadata.MaxMirrorValue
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
			key == metadata.MirrorScope || key == metadata.MirrorExtensions || key == metadata.MirrorRegistry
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
	return c[metadata.MirrorTopics] != "" &&
		(hasCredentials || !strings.HasPrefix(c[metadata.MirrorProtocol], "SASL_")) &&
		serverList.MatchString(c[metadata.MirrorServers]) && copyList.MatchString(c[metadata.MirrorCopy]) &&
		registryURL.MatchString(c[metadata.MirrorRegistry])
}

// failBack finds the refusals and the results of a failback.
func (d *decision) failBack(def *definition, f *event.FailBack) {
	t, topic := d.before.Topic(f.Topic), ""
	if t != nil {
		topic = t.Name
	}
	changed := t == nil || int(t.Count()) != len(f.Partitions) || isMirrored(d.before, topic)
	d.refuseIf(changed, event.CodeInvalidUpdateVersion)
	d.refuseIf(!f.ValidateOnly && (!t.IsFenced() || t.Fence().Epoch != f.FenceEpoch), event.CodeInvalidUpdateVersion)
	d.refuseIf(def.exists() && !isSettable(def.state) || d.hasOtherSource(def, f.Origin.SourceCluster()) ||
		d.before.Override(event.ResourceTopic, topic, metadata.DeletionProtection) == "true" ||
		metadata.InternalTopic(topic) && topic != metadata.SchemasTopic ||
		slices.Contains(f.Origin.Clusters, d.before.ClusterID()), event.CodePolicyViolation)
	for i := 0; !changed && i < len(f.Partitions); i++ {
		p, cut := t.Partition(int32(i)), f.Partitions[i]
		emptied := cut.Offset == 0 && p.Tier.Start == p.Tier.End
		d.refuseIf(cut.Offset < 0, event.CodeInvalidRequest)
		d.refuseIf(p.Leader < 0 || cut.Epoch != p.LeaderEpoch+1, event.CodeInvalidUpdateVersion)
		d.refuseIf(p.IsReassigning(), event.CodeReassignmentInProgress)
		d.refuseIf(p.Tier.End > 0 && p.Tier.End >= cut.Offset && !emptied, event.CodePolicyViolation)
	}
	d.revised, d.topic, d.origin = true, topic, f.Origin
	d.origin.MirrorID = def.id
}
