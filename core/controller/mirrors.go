package controller

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/wire"
)

func findMirror(im *metadata.Image, name string) (*metadata.Mirror, *rejection) {
	m, found := im.Mirror(name)
	if !found {
		return nil, reject(event.CodeResourceNotFound, "Mirror %.255q does not exist.", name)
	}
	return &m, nil
}

// reviseMirror returns the record that gives m a state and a new revision. The revision also exceeds those of every
// earlier mirror with the name.
func reviseMirror(im *metadata.Image, m *metadata.Mirror, state string) *metadata.MirrorRecord {
	revision := max(im.Offset(), m.Revision) + 1
	return &metadata.MirrorRecord{Name: m.Name, Definition: &event.MirrorDefinition{
		ID: cmp.Or(m.ID, revision), Revision: revision, State: state, Configs: m.Configs,
	}}
}

func isRunningOrPaused(state string) bool {
	return state == metadata.MirrorRunning || state == metadata.MirrorPaused
}

func createMirror(im *metadata.Image, req *event.CreateMirror) ([]metadata.Record, *rejection) {
	m, exists := im.Mirror(req.Mirror)
	switch reason := metadata.BadTopicName(req.Mirror); {
	case reason != "":
		return nil, reject(event.CodeInvalidRequest, "Mirror names follow the rules for topics: %s.", reason)
	case exists:
		return nil, reject(event.CodeDuplicateResource, "Mirror %q already exists: alter it, or choose another name.",
			req.Mirror)
	case im.MirrorCount() >= metadata.MaxMirrors:
		return nil, reject(event.CodePolicyViolation, "A cluster may have at most %d mirrors: delete one first.",
			metadata.MaxMirrors)
	case !isRunningOrPaused(req.State) && req.State != metadata.MirrorRestoring:
		return nil, reject(event.CodeInvalidRequest, "A new mirror is running, paused or restoring, not %.50q.",
			req.State)
	case len(req.Owned) > metadata.MaxMirrorOwned || len(req.SourceCluster) > maxOriginBytes:
		return nil, reject(event.CodeInvalidRequest, "The owned entries or the source's ID of mirror %q are too long.",
			req.Mirror)
	}
	records, rej := changeMirror(im, &m, req.State, req.Configs)
	status := &event.MirrorStatus{SourceCluster: req.SourceCluster}
	return append(records, &metadata.MirrorRecord{Name: m.Name, Status: status, Owned: new(string(req.Owned))}), rej
}

func alterMirror(im *metadata.Image, req *event.AlterMirror) ([]metadata.Record, *rejection) {
	m, rej := findMirror(im, req.Mirror)
	if rej != nil {
		return nil, rej
	}
	if req.State != "" && !isRunningOrPaused(req.State) {
		return nil, reject(event.CodeInvalidRequest, "A mirror can be set to running or paused, not %.50q.", req.State)
	}
	return changeMirror(im, m, cmp.Or(req.State, m.State), req.Configs)
}

func (c *Controller) promoteMirror(im *metadata.Image, req *event.PromoteMirror) ([]metadata.Record, *rejection) {
	m, rej := findMirror(im, req.Mirror)
	if rej != nil || m.State == metadata.MirrorPromoted {
		return nil, rej
	}
	if req.Revision != 0 && req.Revision != m.Revision {
		return nil, reject(event.CodeInvalidUpdateVersion, "Mirror %q has revision %d, not %d: describe it again.",
			m.Name, m.Revision, req.Revision)
	}
	if req.Force {
		return []metadata.Record{c.mirrorPromotion(im, m)}, nil
	}
	var changes []event.ConfigEntry
	if ms := req.QuietPeriodMs; ms != 0 {
		changes = []event.ConfigEntry{{Key: metadata.MirrorQuietPeriod, Value: strconv.FormatInt(ms, 10)}}
	}
	return changeMirror(im, m, metadata.MirrorPromoting, changes)
}

// changeMirror gives a mirror a state, and changes its configs. It returns no records if the mirror stays the same.
func changeMirror(
	im *metadata.Image, old *metadata.Mirror, state string, changes []event.ConfigEntry,
) ([]metadata.Record, *rejection) {
	configs, rej := applyMirrorConfigs(old.Configs, changes)
	if rej != nil {
		return nil, rej
	}
	record := reviseMirror(im, old, state)
	record.Definition.Configs = configs
	next := metadata.NewMirror(old.Name, *record.Definition)

	// An unchanged revision must not confirm the guess of a secret.
	setsSecret := slices.ContainsFunc(changes, func(c event.ConfigEntry) bool {
		return !c.Null && metadata.IsMirrorSecret(c.Key)
	})
	switch {
	case state == old.State && slices.Equal(configs, old.Configs) && !setsSecret:
		return nil, nil
	case old.State == metadata.MirrorPromoted:
		return nil, reject(event.CodePolicyViolation, "Mirror %q has been promoted, and can only be deleted.", old.Name)
	case old.State == metadata.MirrorRestoring:
		return nil, rejectUnfinishedRestore(old.Name)
	case state == metadata.MirrorRestoring: // It has no source to check.
		return []metadata.Record{record}, nil
	case redirectsSecret(&old.Source, &next.Source, changes):
		return nil, reject(event.CodeInvalidConfig,
			"The credentials of mirror %q must be given again to change where or how it connects.", old.Name)
	}
	return []metadata.Record{record}, checkMirror(&next)
}

func rejectUnfinishedRestore(name string) *rejection {
	return reject(event.CodePolicyViolation,
		"%q is an unfinished restore. Repeat highwater backup restore to finish it, or add --cancel.", name)
}

// applyMirrorConfigs validates changes, and returns a copy of configs that has them.
func applyMirrorConfigs(configs, changes []event.ConfigEntry) ([]event.ConfigEntry, *rejection) {
	given := map[string]bool{}
	for _, change := range changes {
		if given[change.Key] {
			return nil, reject(event.CodeInvalidRequest, "Configuration %.255s is given twice.", change.Key)
		}
		given[change.Key] = true
		value, reason := metadata.ParseMirrorConfig(change)
		if reason != "" {
			return nil, &rejection{event.CodeInvalidConfig, reason}
		}
		change.Value = value
		configs = metadata.WithConfig(configs, change)
	}
	return configs, nil
}

// redirectsSecret reports whether a change could send a stored secret to another server.
func redirectsSecret(old, next *event.MirrorSource, changes []event.ConfigEntry) bool {
	keeps := func(key, value string) bool {
		return value != "" && !slices.ContainsFunc(changes, func(c event.ConfigEntry) bool { return c.Key == key })
	}
	return *old != *next && (keeps(metadata.MirrorPassword, old.Password) || keeps(metadata.MirrorToken, old.Token) ||
		keeps(metadata.MirrorKey, old.Key) || keeps(metadata.MirrorRegistryUser, old.RegistryUser))
}

func checkMirror(m *metadata.Mirror) *rejection {
	const code = event.CodeInvalidConfig
	s := &m.Source
	sasl := strings.HasPrefix(s.Protocol, "SASL_")
	needsToken := sasl && s.Mechanism == "OAUTHBEARER" && s.TokenEndpoint == ""
	switch {
	case s.Servers == "" || m.Topics == "":
		return reject(code, "Mirror %q needs %s and %s.", m.Name, metadata.MirrorServers, metadata.MirrorTopics)
	case needsToken && s.Token == "":
		return reject(code, "OAUTHBEARER needs %s or %s.", metadata.MirrorToken, metadata.MirrorTokenEndpoint)
	case sasl && !needsToken && (s.User == "" || s.Password == ""):
		return reject(code, "%s needs %s and %s.", s.Mechanism, metadata.MirrorUser, metadata.MirrorPassword)
	}
	for address := range strings.SplitSeq(s.Servers, ",") {
		if host, port := event.HostPort(address); host == "" || port == 0 {
			return reject(code, "The source address %q is not HOST:PORT.", address)
		}
	}
	patterns := []string{m.Topics, m.Exclude, m.SkipDeleted, m.SkipCompacted, m.Groups, m.ExcludeGroups, m.Local}
	for _, expr := range patterns {
		if _, _, err := coordinator.CompileRegex(expr); err != nil {
			return reject(code, "The regular expression %.200q is invalid: %.200s.", expr, err.Error())
		}
	}
	return checkCopy(m)
}

// checkCopy validates what a mirror copies besides topics and offsets.
func checkCopy(m *metadata.Mirror) *rejection {
	for _, part := range m.Copy {
		if part != metadata.CopyUsers && part != metadata.CopyACLs && part != metadata.CopyQuotas {
			return reject(event.CodeInvalidConfig, "A mirror cannot copy %.50q: use %s, %s or %s.",
				part, metadata.CopyUsers, metadata.CopyACLs, metadata.CopyQuotas)
		}
	}
	url := m.Source.Registry
	isHTTP := strings.HasPrefix(url, "http://") || strings.HasPrefix(url, "https://")
	if url != "" && (!isHTTP || strings.ContainsAny(url, "@?#")) {
		return reject(event.CodeInvalidConfig,
			"%s must be an http or https URL without a query. Give credentials as %s.",
			metadata.MirrorRegistry, metadata.MirrorRegistryUser)
	}
	return nil
}

func (c *Controller) reportMirror(im *metadata.Image, req *event.ReportMirror) ([]metadata.Record, *rejection) {
	m, rej := findMirror(im, req.Mirror)
	if rej != nil {
		return nil, rej
	}
	known := m.Status.SourceCluster
	if req.Status.Revision != m.Revision || known != "" && req.Status.SourceCluster != known {
		return nil, reject(event.CodeInvalidUpdateVersion, "Mirror %q has changed meanwhile: retry.", m.Name)
	}
	records := []metadata.Record{&metadata.MirrorRecord{Name: m.Name, Status: &req.Status, Owned: req.Owned}}
	if req.Promote {
		m.Status = req.Status
		records = append(records, c.mirrorPromotion(im, m))
	}
	return records, nil
}

// deleteMirror refuses to make topics writable as a side effect.
func deleteMirror(im *metadata.Image, req *event.DeleteMirror) ([]metadata.Record, *rejection) {
	m, rej := findMirror(im, req.Mirror)
	if rej != nil {
		return nil, rej
	}
	switch n := len(im.TopicsOf(m)); {
	case n > 0 && m.State == metadata.MirrorRestoring:
		return nil, rejectUnfinishedRestore(m.Name)
	case n > 0 && m.State != metadata.MirrorPromoted:
		return nil, reject(event.CodePolicyViolation,
			"Mirror %q still writes %d topic(s). Promote it first, or pause it and delete them.", m.Name, n)
	}
	return []metadata.Record{&metadata.MirrorRecord{Name: m.Name, Remove: true}}, nil
}

func (c *Controller) promoteTopic(im *metadata.Image, req *event.PromoteTopic) ([]metadata.Record, *rejection) {
	if _, rej := findMirror(im, req.Mirror); rej != nil {
		return nil, rej
	}
	t := im.TopicNamed(req.Topic)
	origin, role := im.Origin(req.Topic)
	if t == nil || role != event.Mirrored || origin.Mirror != req.Mirror {
		return nil, reject(event.CodeInvalidConfig, "Mirror %q does not write topic %.255q.", req.Mirror, req.Topic)
	}
	if im.IsRestore(origin) {
		return nil, rejectUnfinishedRestore(req.Mirror)
	}
	return []metadata.Record{c.topicPromotion(im, t)}, nil
}

func (c *Controller) createMirrorTopic(
	im *metadata.Image, req *event.CreateMirrorTopic,
) ([]metadata.Record, *rejection) {
	if !im.IsActive(req.Origin) { // The request may have been delayed.
		return nil, reject(event.CodeResourceNotFound, "Mirror %.255q has been promoted or deleted.", req.Origin.Mirror)
	}
	if metadata.IsCoordinatorTopic(req.Name) {
		return nil, reject(event.CodeInvalidTopic, "Topic %q is internal, and cannot be mirrored.", req.Name)
	}
	records, reply := c.CreateTopics(im, &event.CreateTopics{Topics: []event.CreateTopic{
		{Name: req.Name, Partitions: req.Partitions, Replicas: req.Replicas, Configs: req.Configs},
	}})
	created := &reply.Topics[0]
	if created.Code != event.CodeNone {
		return nil, &rejection{created.Code, created.Reason}
	}
	return asCopy(im, records, c.copyOrigin(im, req, created.ID)), checkOrigin(&req.Origin)
}

// maxOriginBytes limits the encoded size of an origin. It leaves room for a chain of over 100 clusters.
const maxOriginBytes = 4 << 10

func checkOrigin(o *event.Origin) *rejection {
	if size := len(wire.Marshal(nil, o)); len(o.Clusters) == 0 || size > maxOriginBytes {
		return reject(event.CodeInvalidRequest, "An origin names %d cluster(s) in %d bytes, but must name at least "+
			"one in at most %d.", len(o.Clusters), size, maxOriginBytes)
	}
	return nil
}
