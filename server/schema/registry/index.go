package registry

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/server/schema"
)

func compareEntries(a, b entry) int {
	return cmp.Or(strings.Compare(a.Context, b.Context), cmp.Compare(a.ID, b.ID), strings.Compare(a.Kind, b.Kind),
		strings.Compare(a.Subject, b.Subject))
}

// A term is a property by which schemas are found.
type term string

func guidTerm(guid schema.GUID) term { return term("g" + string(guid[:])) }

func digestTerm(context string, digest schema.GUID) term {
	return term("d" + string(digest[:]) + context)
}

func referenceTerm(subject string, version int) term {
	return term("r" + strconv.Itoa(version) + " " + subject)
}

func (s *storedSchema) terms() []term {
	terms := []term{guidTerm(s.GUID), digestTerm(s.entry.Context, s.Digest)}
	for _, guid := range s.FormerGUIDs {
		terms = append(terms, guidTerm(guid))
	}
	for _, r := range s.References {
		terms = append(terms, referenceTerm(schema.Qualify(s.entry.Context, r.Subject), r.Version))
	}
	return terms
}

type termKey struct {
	term   term
	schema entry
}

func (a termKey) compare(b termKey) int {
	if a.term != b.term {
		return cmp.Compare(a.term, b.term)
	}
	return compareEntries(a.schema, b.schema)
}

// find returns the schemas that have a term, ordered by context and ID.
func (s *state) find(t term) []*storedSchema {
	return slices.Collect(s.byTerm.from(termKey{term: t}, func(k termKey) bool { return k.term == t }))
}

// setSchema replaces the schema of e, or removes it if stored is nil.
func (s *state) setSchema(e entry, stored *storedSchema) {
	if old := s.schemas.get(e); old != nil {
		for _, t := range old.terms() {
			s.byTerm.delete(termKey{t, e})
		}
	}
	if stored == nil {
		s.schemas.delete(e)
		return
	}
	s.schemas.set(e, stored)
	for _, t := range stored.terms() {
		s.byTerm.set(termKey{t, e}, stored)
	}
}

type useKey struct {
	context string
	id      int32
	subject string
	number  int
}

func (a useKey) compare(b useKey) int {
	return cmp.Or(strings.Compare(a.context, b.context), cmp.Compare(a.id, b.id), strings.Compare(a.subject, b.subject),
		cmp.Compare(a.number, b.number))
}

// indexUses prepares for a change of a subject's versions. Most changes only append one.
func (s *state) indexUses(name string, versions []version) {
	old, context := s.subjects.get(name).Versions, schema.ContextOf(name)
	for len(old) > 0 && len(versions) > 0 && old[0] == versions[0] {
		old, versions = old[1:], versions[1:]
	}
	for _, v := range old {
		s.byUse.delete(useKey{context, v.ID, name, v.Number})
	}
	for _, v := range versions {
		s.byUse.set(useKey{context, v.ID, name, v.Number}, use{name, v})
	}
}

// uses yields the versions that have a schema, which may be nil. They are ordered by subject.
func (s *state) uses(stored *storedSchema) iter.Seq[use] { return s.usesFrom(stored, "", true) }

// usesUnder returns the versions of a subject that have a schema, which may be nil.
func (s *state) usesUnder(subject string, stored *storedSchema) []use {
	return slices.Collect(s.usesFrom(stored, subject, false))
}

func (s *state) usesFrom(stored *storedSchema, subject string, laterSubjects bool) iter.Seq[use] {
	if stored == nil {
		return slices.Values([]use(nil))
	}
	first := useKey{context: stored.entry.Context, id: stored.entry.ID, subject: subject}
	return s.byUse.from(first, func(k useKey) bool {
		return k.context == first.context && k.id == first.id && (laterSubjects || k.subject == subject)
	})
}

// hasUse reports whether a version that matches has a schema, which may be nil.
func (s *state) hasUse(stored *storedSchema, matches func(use) bool) bool {
	for u := range s.uses(stored) {
		if matches(u) {
			return true
		}
	}
	return false
}

// contexts returns the contexts in order, so the default one is first.
func (s *state) contexts() []string {
	return slices.Compact(slices.AppendSeq([]string{defaultContext}, s.lastIDs.keys))
}
