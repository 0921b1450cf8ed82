package registry

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/server/schema"
)

// These methods let a mirror copy another registry (docs/internals/design/recovery.md#what-a-recovery-carries). They
// ignore ACLs, modes and compatibility levels.

// Catalog returns the registry's contents. The caller must not modify the definitions.
func (g *Registry) Catalog(ctx context.Context) (*schema.Catalog, error) {
	st, err := g.store.sync(ctx, time.Now())
	if err != nil {
		return nil, err
	}
	c := &schema.Catalog{Settings: map[string]schema.Settings{}}
	for name, sub := range st.subjects.all {
		c.Settings[name] = sub.Config
		for _, v := range sub.Versions {
			stored := st.schemaOf(name, v)
			c.Versions = append(c.Versions, schema.Version{
				Subject: name, Number: v.Number, ID: v.ID, GUID: stored.GUID, Deleted: v.Deleted,
				Definition: stored.Definition,
			})
		}
	}
	return c, nil
}

// edit commits the changes that decide returns for a subject or a context.
func (g *Registry) edit(ctx context.Context, name string, decide func(*state, subject) ([]change, error)) error {
	if err := checkScope(name); err != nil {
		return err
	}
	_, err := g.store.update(ctx, event.BrokerPrincipal, func(st *state) (any, []change, error) {
		changes, err := decide(st, st.subjects.get(name))
		return nil, changes, err
	})
	return err
}

// Import adds a version with its ID and GUID, or changes only its GUID and whether it is deleted. It fails if the ID or
// the version number belongs to another schema, or if a version that it references is missing.
func (g *Registry) Import(ctx context.Context, v schema.Version) error {
	if v.ID <= 0 || v.Number <= 0 {
		return errorf(codeInvalidSchema, "It has no ID or version number.")
	}
	if err := checkSubject(v.Subject); err != nil {
		return err
	}
	if v.Type == schema.Avro {
		v.Type = ""
	}
	return g.edit(ctx, v.Subject, func(st *state, _ subject) ([]change, error) {
		d := v.Qualified(schema.ContextOf(v.Subject))
		compiled, err := g.workspace.For(event.BrokerPrincipal).Compile(ctx, d, st.resolve)
		if err == nil {
			err = compiled.CheckImport()
		}
		if err != nil {
			return nil, errorf(codeInvalidSchema, "Invalid schema: %v", err)
		}
		a := addition{Version: v, compiled: compiled, registry: g, st: st}
		_, changes, err := a.changes()
		return changes, cmp.Or(err, g.checkRoom(st, changes))
	})
}

// checkRoom refuses changes if the registry is full.
func (g *Registry) checkRoom(st *state, changes []change) error {
	shortage, err := st.shortage(fair.Whole, event.BrokerPrincipal, g.config.MemoryBytes/2, changes)
	if len(changes) > 0 && shortage.Count > 0 {
		return errorf(codeNotPermitted, "The registry has reached its limit of %d bytes: raise memory.max.bytes.",
			shortage.Limit)
	}
	return err
}

// Remove deletes a version permanently, unless a schema references it.
func (g *Registry) Remove(ctx context.Context, name string, number int) error {
	return g.edit(ctx, name, func(st *state, sub subject) (changes []change, _ error) {
		i, exists := slices.BinarySearch(numbers(sub.Versions), number)
		if !exists {
			return nil, nil
		}
		if found := st.find(referenceTerm(name, number)); len(found) > 0 {
			return nil, errorf(codeReferenced, "Schema %s references it here: delete that first.", found[0].name())
		}
		isOther := func(u use) bool { return u != use{name, sub.Versions[i]} }
		if stored := st.schemaOf(name, sub.Versions[i]); !st.hasUse(stored, isOther) {
			changes = append(changes, change{entry: stored.entry})
		}
		sub.Versions = slices.Delete(slices.Clone(sub.Versions), i, i+1)
		return append(changes, putSubject(name, sub)), nil
	})
}

// Configure changes the settings of a subject or a context. It may call edit several times.
func (g *Registry) Configure(ctx context.Context, name string, edit func(*schema.Settings)) error {
	return g.edit(ctx, name, func(st *state, sub subject) ([]change, error) {
		before := len(sub.Config.String())
		edit(&sub.Config)
		changes, err := []change{putSubject(name, sub)}, checkSettings(name, sub.Config)
		if len(sub.Config.String()) > before {
			err = cmp.Or(err, g.checkRoom(st, changes))
		}
		return changes, err
	})
}
