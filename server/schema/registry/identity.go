package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"math"
	"slices"

	"github.com/highwater-log/highwater/server/schema"
)

// Two schemas are the same if they have the same digest, which ignores layout, and the same metadata and rules. Within
// a context, they get the same ID. In all contexts, they get the same GUID if their texts are equal
// (docs/internals/design/interfaces.md#the-schema-registry).

// hasText reports whether a stored schema is s, apart from metadata and rules.
func (g *Registry) hasText(st *state, stored *storedSchema, s *schema.Schema) bool {
	digest := stored.Digest
	if digest == (schema.GUID{}) {
		compiled, err := g.compile(st, stored)
		if err != nil {
			return false
		}
		digest = compiled.GUID
	}
	return s.Matches(digest)
}

// addition is a version that is about to be stored in a state.
type addition struct {
	schema.Version
	compiled *schema.Schema
	registry *Registry
	st       *state
}

func (a *addition) is(stored *storedSchema) bool {
	return a.registry.hasText(a.st, stored, a.compiled) && stored.HasContract(a.Contract)
}

// isTaken reports whether a GUID belongs to another schema.
func (a *addition) isTaken(guid schema.GUID) bool {
	return slices.ContainsFunc(a.st.find(guidTerm(guid)), func(stored *storedSchema) bool { return !a.is(stored) })
}

// identify chooses the ID and the GUID.
func (a *addition) identify() {
	context := schema.ContextOf(a.Subject)
	a.ID = 0
	for _, digest := range append(a.compiled.Digests(), schema.GUID{}) { // see storedSchema.Digest
		for _, stored := range a.st.find(digestTerm(context, digest)) {
			if (a.ID == 0 || stored.entry.ID < a.ID) && a.is(stored) {
				a.ID, a.GUID = stored.entry.ID, stored.GUID
			}
		}
	}
	if a.ID != 0 {
		return
	}
	a.ID, a.GUID = a.st.lastIDs.get(context)+1, a.DerivedGUID()
	if a.isTaken(a.GUID) {
		identity, _ := json.Marshal([]any{a.compiled.GUID, a.Contract}) // strings and lists always marshal
		sum := sha256.Sum256(identity)
		a.GUID = schema.GUID(sum[:])
	}
}

// changes returns the version's schema, and the changes that store both, if any.
func (a *addition) changes() (*storedSchema, []change, error) {
	if a.ID <= 0 || a.Number > math.MaxInt32 {
		return nil, nil, errorf(codeNotPermitted, "No ID or version number is left.")
	}
	stored, changes, err := a.schemaChanges()
	if err != nil {
		return nil, nil, err
	}
	sub, added := a.st.subjects.get(a.Subject), version{a.Number, a.ID, a.Deleted}
	i, exists := slices.BinarySearch(numbers(sub.Versions), a.Number)
	sub.Versions, sub.LastVersion = slices.Clone(sub.Versions), max(sub.LastVersion, a.Number)
	switch {
	case exists && sub.Versions[i] == added:
		return stored, changes, nil
	case exists && sub.Versions[i].ID != a.ID:
		return nil, nil, errorf(codeNotPermitted, "Version %d of subject '%s' has ID %d here: delete it permanently.",
			a.Number, a.Subject, sub.Versions[i].ID)
	case exists:
		sub.Versions[i] = added
	case len(sub.Versions) >= maxVersions:
		return nil, nil, errorf(codeNotPermitted, "Subject '%s' has %d versions: delete some permanently.", a.Subject,
			maxVersions)
	default:
		sub.Versions = slices.Insert(sub.Versions, i, added)
	}
	return stored, append([]change{putSubject(a.Subject, sub)}, changes...), nil
}

// schemaChanges gives a new schema without a GUID the derived one, which it has in Confluent's registry. A schema that
// is stored with another GUID keeps both.
func (a *addition) schemaChanges() (*storedSchema, []change, error) {
	const taken = "%s belongs to another schema here: delete that permanently."
	e := schemaEntry(schema.ContextOf(a.Subject), a.ID)
	old, derived := a.st.schemas.get(e), a.DerivedGUID()
	guid := cmp.Or(a.GUID, derived)
	switch {
	case old != nil && !a.is(old):
		return nil, nil, errorf(codeNotPermitted, taken, "ID "+old.name())
	case old != nil && cmp.Or(a.GUID, old.GUID) == old.GUID:
		return old, nil, nil
	case guid != derived && a.isTaken(guid): // a source can have several schemas with one derived GUID
		return nil, nil, errorf(codeNotPermitted, taken, "GUID "+guid.String())
	case old != nil:
		stored := *old
		stored.GUID = guid
		stored.FormerGUIDs = slices.DeleteFunc(append(slices.Clone(old.FormerGUIDs), old.GUID),
			func(former schema.GUID) bool { return former == guid })
		return &stored, []change{{e, stored}}, nil
	}
	stored := storedSchema{Definition: a.Definition, GUID: guid, Digest: a.compiled.GUID, entry: e}
	stored.Text = a.compiled.Text // the GUID stays that of the text which the source has
	lastID := change{entry{Kind: kindLastID, Context: e.Context}, max(a.st.lastIDs.get(e.Context), a.ID)}
	return &stored, []change{{e, stored}, lastID}, nil
}
