package registry

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/schema"
)

// maxListBytes limits the schemas in one response. Subjects that share a schema make a list larger than the registry.
const maxListBytes = 16 << 20

// Values of the parameter "format". Each applies to one type of schema.
const (
	formatSerialized = "serialized" // Protobuf as a file descriptor
	formatResolved   = "resolved"   // Avro with its references inlined
)

type schemaResponse struct {
	Subject string   `json:"subject,omitempty"`
	Version int      `json:"version,omitempty"`
	ID      int32    `json:"id"`
	MaxID   int32    `json:"maxId,omitempty"`
	Deleted bool     `json:"deleted,omitempty"`
	Aliases []string `json:"aliases,omitempty"`
	schema.Definition
	GUID schema.GUID `json:"guid"`
}

func (c *call) describe(u use) (schemaResponse, error) {
	return c.describeSchema(c.st.schemaOf(u.subject, u.version), u)
}

// describeSchema converts a schema to the requested format. u may be zero.
func (c *call) describeSchema(stored *storedSchema, u use) (r schemaResponse, err error) {
	r = schemaResponse{
		Subject: u.subject, Version: u.Number, ID: stored.entry.ID, Deleted: u.Deleted, Definition: stored.Definition,
		GUID: stored.GUID,
	}
	if c.flag("fetchMaxId") {
		r.MaxID = c.st.lastIDs.get(stored.entry.Context)
	}
	if c.param("referenceFormat") == "qualified" {
		r.Definition = stored.qualified()
	}
	r.Text = r.Uncommented()
	switch {
	case r.Type == schema.Protobuf && r.Serialized() != (c.format == formatSerialized):
		var s *schema.Schema
		s, err = c.registry.compile(c.st, stored)
		if err == nil {
			r.Text, err = s.ProtobufText(c.format == formatSerialized)
		}
	case r.Type == "" && len(r.References) > 0 && c.format == formatResolved:
		workspace := c.registry.workspace.For(c.Caller.Principal)
		r.Text, err = workspace.InlineAvro(c.Context(), stored.qualified(), c.st.resolve)
		if err != nil {
			err = errorf(codeInvalidSchema, "Schema %d cannot be resolved: %v. Omit the format.", r.ID, err)
		}
	}
	return r, err
}

// schemaInPath returns the schema with the path's ID or GUID, and the full name of the parameter "subject" if that has
// the schema. A schema that the caller may not read is reported as missing.
func (c *call) schemaInPath() (stored *storedSchema, subject string, _ error) {
	var id schema.ID
	if n, err := strconv.ParseInt(c.PathValue("id"), 10, 32); err == nil {
		id.Number = int32(n)
	}
	_ = id.GUID.UnmarshalText([]byte(c.PathValue("guid"))) // no schema has the zero GUID
	hint := schema.Qualify(c.context, strings.TrimPrefix(c.param("subject"), schema.AllContexts))
	stored, subject = c.locate(id, hint)
	if id.Number != 0 && subject == "" && hint != defaultContext && schema.ContextOf(hint) == defaultContext {
		// Another context may have got this ID for the subject through another broker.
		ctx, cancel := context.WithTimeout(c.Context(), refreshInterval)
		defer cancel()
		if st, err := c.registry.store.sync(ctx, time.Now()); err == nil {
			c.st = st
			stored, subject = c.locate(id, hint)
		}
	}
	if !c.seesSchema(stored) {
		return nil, "", errorf(codeSchemaNotFound, "Schema %.40s not found.", c.PathValue("id")+c.PathValue("guid"))
	}
	return stored, subject, nil
}

func getSchema(c *call) (any, error) {
	stored, subject, err := c.schemaInPath()
	if err != nil {
		return nil, err
	}
	if uses := c.st.usesUnder(subject, stored); len(uses) > 0 && c.sees(subject) {
		return c.describeSchema(stored, uses[len(uses)-1])
	}
	return c.describeSchema(stored, use{})
}

func listSchemaIDs(c *call) (any, error) {
	var guid schema.GUID
	_ = guid.UnmarshalText([]byte(c.PathValue("guid"))) // no schema has the zero GUID
	list := []any{}
	for _, stored := range c.st.find(guidTerm(guid)) {
		if c.seesSchema(stored) {
			list = append(list, map[string]any{"context": contextName(stored.entry.Context), "id": stored.entry.ID})
		}
	}
	return list, nil
}

func (c *call) schemaUses() ([]use, error) {
	stored, _, err := c.schemaInPath()
	deleted := c.flag("deleted")
	return slices.DeleteFunc(slices.Collect(c.st.uses(stored)), func(u use) bool {
		return u.Deleted && !deleted || !c.sees(u.subject)
	}), err
}

func listSchemaSubjects(c *call) (any, error) {
	uses, err := c.schemaUses()
	var names []string
	for _, u := range uses {
		names = append(names, u.subject)
	}
	return page(c, slices.Compact(names)), err
}

func listSchemaVersions(c *call) (any, error) {
	uses, err := c.schemaUses()
	var list []any
	for _, u := range uses {
		list = append(list, map[string]any{"subject": u.subject, "version": u.Number})
	}
	return page(c, list), err
}

// subjects returns the names that the parameter "subjectPrefix" selects and the caller may see, even those that have
// only settings. Without the parameter and a context in the path, it uses defaultPrefix.
func (c *call) subjects(defaultPrefix string) []string {
	prefix := c.param("subjectPrefix")
	if !c.query.Has("subjectPrefix") && c.PathValue("context") == "" {
		prefix = defaultPrefix
	}
	prefix, anyContext := strings.CutPrefix(prefix, schema.AllContexts)
	context, prefix := schema.SplitSubject(schema.Qualify(c.context, prefix))
	return slices.DeleteFunc(slices.Collect(c.st.subjects.keys), func(subject string) bool {
		in, name := schema.SplitSubject(subject)
		return name == "" || in != context && !anyContext || !strings.HasPrefix(name, prefix) || !c.sees(subject)
	})
}

// getClusterID names the registry as Confluent's default schema.registry.group.id does.
func getClusterID(c *call) (any, error) {
	im := c.registry.config.Image()
	if im == nil {
		return nil, gateway.ErrStarting
	}
	clusters := map[string]string{"kafka-cluster": im.ClusterID(), "schema-registry-cluster": "schema-registry"}
	return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}

func listSubjects(c *call) (any, error) {
	deleted, only := c.flag("deleted"), c.flag("deletedOnly")
	return page(c, slices.DeleteFunc(c.subjects(schema.AllContexts), func(name string) bool {
		all := c.st.subjects.get(name).Versions
		live := slices.ContainsFunc(all, func(v version) bool { return !v.Deleted })
		return len(all) == 0 || live && only || !live && !deleted && !only
	})), nil
}

// selectVersions returns the versions of the given subjects that the parameters of GET /schemas select.
func (c *call) selectVersions(names []string) (uses []use) {
	query := c.query
	if (query.Has("resourceType") || query.Has("associationType") || query.Has("lifecycle")) &&
		!slices.Contains(query["lifecycle"], "NONE") {
		return nil // no subject has an association
	}
	deleted, latestOnly, ruleType := c.flag("deleted"), c.flag("latestOnly"), c.param("ruleType")
	hasType := func(r schema.Rule) bool { return r.Type == ruleType }
	for _, name := range names {
		all, _ := c.st.versions(name, deleted)
		for i, v := range all {
			if (!latestOnly || i == len(all)-1) &&
				(ruleType == "" || slices.ContainsFunc(c.st.schemaOf(name, v).RuleSet.Rules(), hasType)) {
				uses = append(uses, use{name, v})
			}
		}
	}
	return uses
}

func listSchemas(c *call) (any, error) {
	names, aliases := c.subjects(defaultContext), map[string][]string{}
	if c.flag("aliases") {
		for _, name := range names {
			if target := c.st.target(name); target != name && c.sees(target) {
				aliases[target] = append(aliases[target], name)
			}
		}
		names = slices.AppendSeq(names, maps.Keys(aliases))
		slices.Sort(names)
	}
	list, bytes := []schemaResponse{}, int64(0)
	for _, u := range page(c, c.selectVersions(slices.Compact(names))) {
		r, err := c.describe(u)
		if err != nil {
			return nil, err
		}
		r.Aliases = aliases[u.subject]
		bytes += max(c.st.live.get(c.st.schemaOf(u.subject, u.version).entry).size, int64(len(r.Text)))
		bytes += int64(len(r.Aliases)) * maxSubjectBytes
		if bytes > maxListBytes {
			return nil, errorf(codeNotPermitted, "The list exceeds %d bytes: use offset and limit.", maxListBytes)
		}
		list = append(list, r)
	}
	return list, nil
}

func numbers(versions []version) (list []int) {
	for _, v := range versions {
		list = append(list, v.Number)
	}
	return list
}

func listVersions(c *call) (any, error) {
	only, negative := c.flag("deletedOnly"), c.flag("deletedAsNegative")
	deleted := only || c.flag("deleted")
	if _, err := c.st.versions(c.subject, deleted); err != nil {
		return nil, err
	}
	var list []int
	for _, v := range c.st.subjects.get(c.subject).Versions {
		switch {
		case v.Deleted && negative:
			list = append(list, -v.Number)
		case v.Deleted && deleted, !v.Deleted && (negative || !only):
			list = append(list, v.Number)
		}
	}
	return page(c, list), nil
}

// versionInPath returns the version in the path, from any context if the subject names none.
func (c *call) versionInPath(deleted bool) (use, error) {
	return c.searchContexts(func(subject string) (version, error) { return c.version(subject, deleted) })
}

func getVersion(c *call) (any, error) {
	u, err := c.versionInPath(c.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return c.describe(u)
}

func listReferrers(c *call) (any, error) {
	target, err := c.versionInPath(true)
	if err != nil {
		return nil, err
	}
	var ids []int32
	deleted := c.flag("deleted")
	counts := func(u use) bool { return (deleted || !u.Deleted) && c.sees(u.subject) }
	for _, stored := range c.st.find(referenceTerm(target.subject, target.Number)) {
		if c.st.hasUse(stored, counts) {
			ids = append(ids, stored.entry.ID)
		}
	}
	return page(c, ids), nil
}

func (c *call) schemaNotFound() error {
	return errorf(codeSchemaNotFound, "Schema not found under subject '%s'.", c.subject)
}

func lookUp(c *call) (any, error) {
	u, err := c.searchContexts(func(subject string) (version, error) {
		p, err := c.proposal(subject, false) // its references depend on the context
		if err != nil {
			return version{}, err
		}
		all, err := c.st.versions(subject, c.flag("deleted"))
		if v, found := c.match(p, all, p.Contract, p.inherited); found {
			return v, nil
		}
		return version{}, cmp.Or(err, c.schemaNotFound())
	})
	if err != nil {
		return nil, cmp.Or(c.Context().Err(), err)
	}
	return c.describe(u)
}

func getByMetadata(c *call) (any, error) {
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) {
		return nil, errorf(codeBadRequest, "There are %d keys and %d values: send them in pairs.", len(keys),
			len(values))
	}
	all, err := c.st.versions(c.subject, c.flag("deleted"))
	for _, v := range slices.Backward(all) {
		stored := c.st.schemaOf(c.subject, v)
		if stored.Metadata != nil && slices.EqualFunc(keys, values, func(key, want string) bool {
			value, ok := stored.Property(key)
			return ok && value == want
		}) {
			return c.describe(use{c.subject, v})
		}
	}
	return nil, cmp.Or(err, c.schemaNotFound())
}
