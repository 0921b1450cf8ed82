package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/schema"
)

// isContext reports whether a full name is that of a context, and not of a subject in one.
func isContext(name string) bool { return schema.ContextOf(name) == name }

// contextName returns a context as the REST API lists it: "." or, for example, ".prod".
func contextName(context string) string { return cmp.Or(strings.Trim(context, ":"), ".") }

// name identifies the schema in messages.
func (s *storedSchema) name() string {
	if s.entry.Context == defaultContext {
		return fmt.Sprint(s.entry.ID)
	}
	return fmt.Sprintf("%d of context %s", s.entry.ID, contextName(s.entry.Context))
}

// topicOf returns the topic that a subject without a context is named after.
func topicOf(name string) string {
	if topic, ok := strings.CutSuffix(name, "-key"); ok {
		return topic
	}
	return strings.TrimSuffix(name, "-value")
}

// topicContext returns the context that a topic's config names.
func (g *Registry) topicContext(topic string) string {
	im := g.config.Image()
	if im == nil {
		return defaultContext
	}
	return schema.ContextNamed(im.SchemaContext(topic))
}

// target returns the subject of which name is an alias, or else name. Aliases of aliases are not followed.
func (s *state) target(name string) string {
	if alias := s.subjects.get(name).Config.Alias; alias != "" && !isContext(name) {
		return schema.Qualify(schema.ContextOf(name), alias)
	}
	return name
}

// named returns the schemas of a context that have an ID or a GUID. Imports can give one GUID to several IDs.
func (s *state) named(id schema.ID, context string) (found []*storedSchema) {
	if stored := s.schemas.get(schemaEntry(context, id.Number)); stored != nil {
		return []*storedSchema{stored}
	}
	for _, stored := range s.find(guidTerm(id.GUID)) {
		if stored.entry.Context == context {
			found = append(found, stored)
		}
	}
	return found
}

// candidates returns the subjects that a name can stand for in a read, in the order of preference. A name without a
// context stands for that subject in its topic's context, then in the default one, and then in each other.
func (c *call) candidates(subject string) (names []string) {
	if subject == defaultContext || schema.ContextOf(subject) != defaultContext {
		return []string{subject}
	}
	first := c.registry.topicContext(topicOf(subject))
	names = append(names, first+subject)
	for _, context := range c.st.contexts() {
		if _, exists := c.st.subjects.lookup(context + subject); exists && context != first {
			names = append(names, context+subject)
		}
	}
	return names
}

// locate returns the schema that a reader means by an ID, or nil, and the subject that decided this, or "". hint is the
// reader's subject or context. The caller may not be allowed to see the result: skipping such a schema would yield
// another one with the same number.
func (c *call) locate(id schema.ID, hint string) (_ *storedSchema, subject string) {
	names := c.candidates(hint)
	for _, name := range names {
		name = c.st.target(name)
		for _, stored := range c.st.named(id, schema.ContextOf(name)) {
			if len(c.st.usesUnder(name, stored)) > 0 {
				return stored, name
			}
		}
	}
	found := c.st.named(id, schema.ContextOf(names[0]))
	found = append(found, c.st.find(guidTerm(id.GUID))...) // a GUID is valid in all contexts
	if i := slices.IndexFunc(found, c.seesSchema); i >= 0 {
		return found[i], ""
	}
	return nil, ""
}

// searchContexts calls find for the subject in the path. If that fails, it tries the other candidates that the caller
// may see.
func (c *call) searchContexts(find func(subject string) (version, error)) (use, error) {
	v, err := find(c.subject)
	if err == nil {
		return use{c.subject, v}, nil
	}
	for _, name := range c.candidates(c.subject) {
		if name == c.subject || !c.sees(name) || c.Context().Err() != nil {
			continue
		}
		if v, err := find(name); err == nil {
			return use{name, v}, nil
		}
	}
	return use{}, err
}

// listContexts shows a named context to those who may see one of its subjects, or delete it.
func listContexts(c *call) (any, error) {
	visible := map[string]bool{defaultContext: true}
	for name := range c.st.subjects.keys {
		context := schema.ContextOf(name)
		visible[context] = visible[context] || c.sees(name)
	}
	all, prefix := c.require(event.ACLAlterConfigs, defaultContext) == nil, c.param("contextPrefix")
	var names []string
	for _, context := range c.st.contexts() {
		if name := contextName(context); (all || visible[context]) && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return page(c, names), nil
}

// deleteContext forgets an empty context and its last ID. Its settings stay.
func deleteContext(c *call) (any, error) {
	context := schema.ContextNamed(c.PathValue("name"))
	for e := range c.st.schemas.keys {
		if e.Context == context {
			return nil, errorf(codeContextNotEmpty, "Context %s has schemas: delete its subjects permanently first.",
				contextName(context))
		}
	}
	if context != defaultContext && slices.Contains(c.st.contexts(), context) {
		c.changes = []change{{entry: entry{Kind: kindLastID, Context: context}}}
	}
	return nil, nil
}
