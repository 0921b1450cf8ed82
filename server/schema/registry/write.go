package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/schema"
)

// maxVersions limits a subject, so that deleting it fits in one batch.
const maxVersions = 5000

// admit applies the rules for adding p to the subject, other than compatibility. Validation is off for an import, and
// if validateNewSchemas is false.
func (c *call) admit(p *proposal) error {
	if err := checkRules(p.RuleSet); err != nil {
		return err
	}
	if err := p.compiled.CheckImport(); err != nil {
		return errorf(codeInvalidSchema, "Invalid schema: %v", err)
	}
	validates := c.st.mode(c.subject) != modeImport && isOn(c.st.settings(c.subject).ValidateNewSchemas, true)
	if err := cmp.Or(p.deletedReference, p.compiled.CheckNew()); err != nil && validates {
		return errorf(codeInvalidSchema, "Invalid schema: %.1500v. To keep a schema that is already in use, import "+
			"it, or set validateNewSchemas to false for the subject.", err)
	}
	return nil
}

// conflict returns why p violates the subject's compatibility level with respect to versions, or "".
func (c *call) conflict(p *proposal, versions []version) (string, error) {
	settings := c.st.settings(c.subject)
	level := settings.Level
	group, _ := p.inherited.Property(settings.Group)
	direction, transitive := strings.CutSuffix(level, "_TRANSITIVE")
	for _, v := range slices.Backward(versions) {
		stored := c.st.schemaOf(c.subject, v)
		if other, _ := stored.Property(settings.Group); level == "NONE" || settings.Group != "" && other != group {
			continue
		}
		old, err := c.registry.compile(c.st, stored)
		if err := cmp.Or(err, c.Context().Err()); err != nil {
			return "", err
		}
		if direction != "FORWARD" {
			if err := p.compiled.Reads(old); err != nil {
				return fmt.Sprintf("%s: the new schema cannot read data of version %d: %.1000v",
					level, v.Number, err), nil
			}
		}
		if direction != "BACKWARD" {
			if err := old.Reads(p.compiled); err != nil {
				return fmt.Sprintf("%s: version %d cannot read data of the new schema: %.1000v",
					level, v.Number, err), nil
			}
		}
		if !transitive {
			break
		}
	}
	return "", nil
}

func testCompatibility(c *call) (any, error) {
	versions, _ := c.st.versions(c.subject, false)
	if text := c.PathValue("version"); text != "" {
		switch v, err := c.version(c.subject, false); {
		case err == nil:
			versions = []version{v}
		case !hasCode(err, codeSubjectNotFound):
			return nil, err
		case !isLatest(text):
			return nil, errorf(codeVersionNotFound, "Version %s of subject '%s' not found.", text, c.subject)
		}
	}
	reason, err := c.test(versions)
	if hasCode(err, codeInvalidSchema) && c.flag("verbose") {
		reason, err = err.Error(), nil
	}
	messages := []string{}
	if reason != "" {
		messages = append(messages, reason)
	}
	return map[string]any{"is_compatible": reason == "", "messages": messages}, err
}

// test is conflict for the request's schema, which must also be one that register would accept.
func (c *call) test(versions []version) (string, error) {
	p, err := c.proposal(c.subject, false)
	if err != nil {
		return "", err
	}
	if _, exists := c.existing(p); !exists {
		if err := c.admit(p); err != nil {
			return "", err
		}
	}
	return c.conflict(p, versions)
}

// existing returns the subject's live version that is p. Serializers register their schema at each start, so that must
// succeed even if the schema would now be refused as a new one.
func (c *call) existing(p *proposal) (version, bool) {
	live, _ := c.st.versions(c.subject, false)
	if p.Version == latest {
		live = live[max(len(live)-1, 0):]
	}
	live = slices.DeleteFunc(live, func(v version) bool {
		return p.ID > 0 && p.ID != v.ID || p.Version > 0 && int(p.Version) != v.Number
	})
	if p.inheritsText || c.st.settings(c.subject).Apply(schema.Contract{}) != (schema.Contract{}) {
		return c.match(p, live, p.inherited) // a version without the defaults and overrides does not count
	}
	return c.match(p, live, p.Contract, p.inherited)
}

func register(c *call) (any, error) {
	p, err := c.proposal(c.subject, true)
	if err != nil {
		return nil, err
	}
	// confluent-kafka 2.16 for Python caches the response, and a deserializer with the same client needs a descriptor.
	if c.format == "" && !p.inheritsText && p.Serialized() {
		c.format = formatSerialized
	}
	prepare := c.prepareNext
	if p.ID > 0 && c.st.mode(c.subject) == modeImport {
		prepare = c.prepareImport
	} else if v, exists := c.existing(p); exists {
		return c.describe(use{c.subject, v})
	}
	if err := cmp.Or(c.writable(), c.admit(p)); err != nil {
		return nil, err
	}
	a := &addition{compiled: p.compiled, registry: c.registry, st: c.st}
	a.Subject, a.Number, a.Definition = c.subject, c.st.subjects.get(c.subject).LastVersion+1, p.Definition
	if err := prepare(p, a); err != nil {
		return nil, err
	}
	stored, changes, err := a.changes()
	if err != nil {
		return nil, err
	}
	if fault := p.compiled.CheckNew(); fault != nil && p.compiled.Type != schema.Avro && len(changes) > 0 {
		c.registry.config.Log.Warn("accepting a schema with an invalid part, which compatibility checks and payload "+
			"validation ignore", "subject", c.subject, "version", a.Number, "error", fmt.Sprintf("%.500v", fault))
	}
	c.changes = changes
	return c.describeSchema(stored, use{c.subject, version{Number: a.Number}})
}

// prepareImport takes the identifiers from the request. Without a number, it prefers the live version with that ID.
func (c *call) prepareImport(p *proposal, a *addition) error {
	a.ID, a.GUID = p.ID, p.GUID
	for _, v := range c.st.subjects.get(c.subject).Versions {
		if v.ID == p.ID && !v.Deleted {
			a.Number = v.Number
		}
	}
	if p.Version > 0 {
		a.Number = int(p.Version)
	}
	return c.require(event.ACLAlterConfigs, defaultContext) // IDs and GUIDs are shared by all subjects
}

// prepareNext gives the subject's next version its metadata, rules and identifiers, and checks its compatibility.
func (c *call) prepareNext(p *proposal, a *addition) error {
	a.Contract = p.inherited
	if p.numbered {
		a.Contract = a.WithProperty(versionProperty, strconv.Itoa(a.Number))
	}
	if err := checkSize(a.Contract); err != nil {
		return err
	}
	a.identify()
	switch {
	case c.st.mode(c.subject) == modeImport: // it could take an ID or a number of the source
		return errorf(codeNotPermitted, "Subject '%s' is in IMPORT mode: send an id, or set READWRITE.", c.subject)
	case p.ID > 0 && p.ID != a.ID, cmp.Or(p.GUID, a.GUID) != a.GUID:
		return errorf(codeNotPermitted, "Subject '%s' is not in IMPORT mode: omit id and guid.", c.subject)
	case p.Version > 0 && int(p.Version) != a.Number:
		return errorf(codeInvalidSchema, "The next version of subject '%s' is %d, not %d: use that, or IMPORT mode.",
			c.subject, a.Number, p.Version)
	case c.checkNotWildcard() != nil:
		return c.checkNotWildcard()
	case c.flag("force"): // it overrides the compatibility level
		return c.require(event.ACLAlterConfigs, c.subject)
	}
	live, _ := c.st.versions(c.subject, false)
	reason, err := c.conflict(p, live)
	if reason != "" {
		return errorf(codeIncompatible,
			"Schema being registered is incompatible with an earlier schema for subject %q. %s", c.subject, reason)
	}
	return err
}

func deleteSubject(c *call) (any, error) {
	all, err := c.st.versions(c.subject, true)
	switch live, _ := c.st.versions(c.subject, false); {
	case err != nil:
		return nil, err
	case c.flag("permanent") && len(live) > 0:
		return nil, errorf(codeSubjectNotDeleted, "Subject '%s' must be soft-deleted first.", c.subject)
	case c.flag("permanent"):
		return numbers(all), c.delete(all)
	case len(live) == 0:
		return nil, errorf(codeSubjectDeleted, "Subject '%s' is already soft-deleted: set permanent=true.", c.subject)
	default:
		return numbers(live), c.delete(live)
	}
}

func deleteVersion(c *call) (any, error) {
	permanent := c.flag("permanent")
	v, err := c.version(c.subject, permanent)
	if err != nil {
		v, err = c.version(c.subject, true)
	}
	switch {
	case err != nil:
		return nil, err
	case permanent && !v.Deleted:
		return nil, errorf(codeVersionNotDeleted, "Version %d of '%s' must be soft-deleted first.", v.Number, c.subject)
	case !permanent && v.Deleted:
		return nil, errorf(codeVersionDeleted, "Version %d of '%s' is already soft-deleted: set permanent=true.",
			v.Number, c.subject)
	}
	return v.Number, c.delete([]version{v})
}

// delete marks live versions as deleted, and removes deleted ones. Every schema that remains keeps its references.
func (c *call) delete(targets []version) error {
	selected := map[use]bool{}
	for _, v := range targets {
		selected[use{c.subject, v}] = true
	}
	sub := c.st.subjects.get(c.subject)
	var kept []version
	for _, v := range sub.Versions {
		if !selected[use{c.subject, v}] {
			kept = append(kept, v)
			continue
		}
		remains := func(u use) bool { return !selected[u] && (v.Deleted || !u.Deleted) }
		for _, referrer := range c.st.find(referenceTerm(c.subject, v.Number)) {
			if c.st.hasUse(referrer, remains) {
				return errorf(codeReferenced, "Schema %s references version %d of subject '%s': delete it first.",
					referrer.name(), v.Number, c.subject)
			}
		}
		if !v.Deleted {
			kept = append(kept, version{v.Number, v.ID, true})
		} else if stored := c.st.schemaOf(c.subject, v); !c.st.hasUse(stored, remains) {
			c.changes = append(c.changes, change{entry: stored.entry})
		}
	}
	sub.Versions = kept
	if len(kept) == 0 {
		sub = subject{}
	}
	c.changes = append(c.changes, putSubject(c.subject, sub))
	return c.writable()
}
