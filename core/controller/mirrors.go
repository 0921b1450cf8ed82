package controller

import (
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// alterMirror creates, changes or deletes a mirror (ADR 0060).
func alterMirror(im *metadata.Image, r *event.ConfigAlteration) ([]metadata.Record, *rejection) {
	if reason := metadata.BadTopicName(r.Name); reason != "" {
		return nil, reject(event.CodeInvalidRequest, "Mirror names follow the rules for topics: %s.", reason)
	}
	old, exists := im.Mirror(r.Name)
	a := &configChange{kind: r.Type, name: r.Name, set: im.Configs(r.Type, r.Name)}
	for i, op := range r.Ops {
		switch {
		case slices.ContainsFunc(r.Ops[:i], func(before event.ConfigOp) bool { return before.Key == op.Key }):
			return nil, reject(event.CodeInvalidRequest, "Configuration %s is given twice.", op.Key)
		case op.Key == metadata.MirrorRevision:
			if !exists || op.Value != strconv.FormatInt(old.Revision, 10) {
				return nil, reject(event.CodeInvalidUpdateVersion, "Mirror %q has changed meanwhile: retry.", r.Name)
			}
		case op.Key == metadata.MirrorState && op.Op == event.ConfigDelete:
			return deleteMirror(im, &old, a)
		case strings.HasPrefix(op.Key, metadata.MirrorTopicPrefix) && op.Op == event.ConfigDelete && len(r.Ops) == 1:
			return promoteTopic(im, r.Name, strings.TrimPrefix(op.Key, metadata.MirrorTopicPrefix))
		case strings.HasPrefix(op.Key, metadata.MirrorTopicPrefix) && op.Op == event.ConfigSet && len(r.Ops) == 1:
			return failBack(im, &old, strings.TrimPrefix(op.Key, metadata.MirrorTopicPrefix), op.Value)
		default:
			if rej := applyMirrorOp(a, op); rej != nil {
				return nil, rej
			}
		}
	}
	changes := func(r metadata.Record) bool {
		return !strings.HasPrefix(r.(*metadata.ConfigRecord).Key, metadata.MirrorStatusPrefix)
	}
	if exists && !slices.ContainsFunc(a.records, changes) {
		return a.records, nil
	}
	revision := nextRevision(im, &old)
	a.addRecord(metadata.MirrorRevision, revision, false)
	if !exists {
		a.addRecord(metadata.MirrorID, revision, false)
	}
	next, _ := Draft(im, a.records).Mirror(r.Name)
	switch {
	case old.State == metadata.MirrorPromoted:
		return nil, reject(event.CodePolicyViolation, "Mirror %q has been promoted, and can only be deleted.", r.Name)
	case !exists && len(im.Configured(event.ResourceMirror)) >= metadata.MaxMirrors:
		return nil, reject(event.CodePolicyViolation, "A cluster may have at most %d mirrors.", metadata.MaxMirrors)
	case old.State == metadata.MirrorRestoring || next.State == metadata.MirrorRestoring:
		return a.records, checkRestoring(&old, &next)
	case redirectsSecret(&old.Source, &next.Source, r.Ops):
		return nil, reject(event.CodeInvalidConfig,
			"The credentials of mirror %q must be given again to change where or how it connects.", r.Name)
	}
	return a.records, checkMirror(&next)
}

func nextRevision(im *metadata.Image, m *metadata.Mirror) string {
	return strconv.FormatInt(max(im.Offset(), m.Revision)+1, 10)
}

func applyMirrorOp(a *configChange, op event.ConfigOp) *rejection {
	current, found := a.find(op.Key)
	switch {
	case op.Key == metadata.MirrorID:
		return reject(event.CodeInvalidConfig, "Configuration %s is read-only.", op.Key)
	case op.Op == event.ConfigDelete:
		if found {
			a.addRecord(op.Key, "", true)
		}
		return nil
	case op.Op != event.ConfigSet || op.Null:
		return reject(event.CodeInvalidRequest, "Configuration %s can only be set to a value or deleted.", op.Key)
	}
	value, reason := metadata.ParseMirrorConfig(op.Key, op.Value)
	if reason != "" {
		return &rejection{event.CodeInvalidConfig, reason}
	}
	if !found || current != value || metadata.IsMirrorSecret(op.Key) { // the revision must not confirm a guess
		a.addRecord(op.Key, value, false)
	}
	return nil
}

// redirectsSecret reports whether a change could send a stored secret to another server.
func redirectsSecret(old, next *event.MirrorSource, ops []event.ConfigOp) bool {
	keeps := func(key, value string) bool {
		return value != "" && !slices.ContainsFunc(ops, func(op event.ConfigOp) bool { return op.Key == key })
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
	case s.Servers == "" || m.Topics == "" || m.State == "":
		return reject(code, "Mirror %q needs %s, %s and %s.",
			m.Name, metadata.MirrorServers, metadata.MirrorTopics, metadata.MirrorState)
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

// deleteMirror refuses to make topics writable as a side effect.
func deleteMirror(im *metadata.Image, m *metadata.Mirror, a *configChange) ([]metadata.Record, *rejection) {
	// A mirror that does not exist has the ID 0, like the origin of a topic that was promoted on its own.
	if n := len(im.TopicsOf(m)); n > 0 && m.State != metadata.MirrorPromoted && m.ID != 0 {
		return nil, reject(event.CodePolicyViolation,
			"Mirror %q still writes %d topic(s). Promote it first, or pause it and delete them.", m.Name, n)
	}
	a.records = nil
	for _, entry := range a.set {
		a.addRecord(entry.Key, "", true)
	}
	return a.records, nil
}

// promoteTopic makes one topic of a mirror writable, whatever its source has.
func promoteTopic(im *metadata.Image, mirror, topic string) ([]metadata.Record, *rejection) {
	o, role := im.Origin(topic)
	if role != event.Mirrored || o.Mirror != mirror {
		return nil, reject(event.CodeInvalidConfig, "Mirror %q does not write topic %.255q.", mirror, topic)
	}
	o.MirrorID = 0
	return []metadata.Record{&metadata.ConfigRecord{
		Type: event.ResourceTopic, Name: topic, Key: metadata.OriginConfig, Value: o.String(),
	}}, nil
}

func isOrigin(entry event.ConfigEntry) bool { return entry.Key == metadata.OriginConfig }

// checkOrigin keeps a delayed request from creating a topic for a mirror that has ended.
func checkOrigin(im *metadata.Image, configs []event.ConfigEntry) *rejection {
	for _, entry := range configs {
		if o, ok := metadata.ParseOrigin(entry.Value); isOrigin(entry) && (!ok || !im.IsActive(o)) {
			return reject(event.CodeInvalidConfig, "%s does not name an active mirror.", entry.Key)
		}
	}
	return nil
}
