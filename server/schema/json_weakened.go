package schema

import (
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// containWeakening keeps a repair from rejecting valid payloads. A subschema that has lost a constraint accepts more,
// which some keywords around it would turn into a rejection. Those keywords are relaxed too.
func containWeakening(all, weakened []*jsonschema.Schema) {
	affected := dependents(all, weakened)
	isAffected := func(s *jsonschema.Schema) bool { return affected[s] }
	for s := range affected {
		// What was removed may have evaluated some properties or items.
		if slices.Contains(weakened, s) || slices.ContainsFunc(appliedInPlace(s), isAffected) {
			s.UnevaluatedProperties, s.UnevaluatedItems = nil, nil
		}
		if affected[s.Not] {
			s.Not = nil
		}
		if affected[s.If] {
			s.If, s.Then, s.Else = nil, nil, nil
		}
		if affected[s.Contains] {
			s.MaxContains = nil
		}
		if slices.ContainsFunc(s.OneOf, isAffected) {
			if s.AnyOf == nil {
				s.AnyOf = s.OneOf
			}
			s.OneOf = nil
		}
	}
}

// dependents returns the targets, and the subschemas that contain or refer to one of them, also indirectly.
func dependents(all, targets []*jsonschema.Schema) map[*jsonschema.Schema]bool {
	found := map[*jsonschema.Schema]bool{}
	if len(targets) == 0 {
		return found
	}
	byLocation, users := map[string]*jsonschema.Schema{}, map[*jsonschema.Schema][]*jsonschema.Schema{}
	for _, s := range all {
		byLocation[s.Location] = s
	}
	for _, s := range all {
		for _, sub := range appliedInPlace(s) {
			users[sub] = append(users[sub], s)
		}
		at := s.Location
		for range 2 { // a subschema is the value of a keyword, or a member of that value
			at = at[:max(strings.LastIndexByte(at, '/'), 0)]
			if parent := byLocation[at]; parent != nil {
				users[s] = append(users[s], parent)
				break
			}
		}
	}
	for pending := slices.Clone(targets); len(pending) > 0; pending = pending[1:] {
		if s := pending[0]; !found[s] {
			found[s] = true
			pending = append(pending, users[s]...)
		}
	}
	return found
}
