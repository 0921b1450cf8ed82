package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/server/schema"
)

// Registry is the target's schema registry; see server/schema/registry for the methods.
type Registry interface {
	Catalog(ctx context.Context) (*schema.Catalog, error)
	Import(ctx context.Context, v schema.Version) error
	Remove(ctx context.Context, subject string, version int) error
	Configure(ctx context.Context, subject string, edit func(*schema.Settings)) error
}

func describeVersion(v schema.Version) entry {
	return entry{name: fmt.Sprintf("version %d of subject %q", v.Number, v.Subject), value: fmt.Sprint(v.ID, v.Deleted)}
}

func (p *pass) copySchemas(ctx context.Context) {
	p.result.Notes = append(p.result.Notes, unlistedNote)
	source, err := p.SourceSchemas.Catalog(ctx)
	ctx, cancel := p.withTimeout(ctx)
	defer cancel()
	if err == nil {
		err = p.checkSource(ctx, p.Source)
	}
	var target *schema.Catalog
	switch {
	case err != nil:
	case p.TargetSchemas == nil:
		err = errors.New("this broker has no schema registry")
	default:
		target, err = p.TargetSchemas.Catalog(ctx)
	}
	if err == nil {
		err = p.copyVersions(ctx, source.Versions, target.Versions)
	}
	if err != nil {
		p.skip(versions, err.Error())
		p.keep(levels)
		p.keep(settings)
		p.recallOmissions()
		return
	}
	p.copySettings(ctx, levelPart, source.Settings, target.Settings)
	p.copySettings(ctx, otherPart, source.Settings, target.Settings)
	p.reportOmissions(p.SourceSchemas.Remainder())
}

func (p *pass) copyVersions(ctx context.Context, source, target []schema.Version) error {
	// A schema usually has a higher ID than those that it references. Otherwise a later pass gets further.
	byID := func(a, b schema.Version) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
	}
	slices.SortFunc(source, byID)
	slices.SortFunc(target, byID)
	present := map[string]schema.Version{}
	for _, v := range target {
		present[describeVersion(v).name] = v
	}
	source = slices.DeleteFunc(source, func(v schema.Version) bool {
		return !p.matchesText(ctx, v, present[describeVersion(v).name])
	})
	if err := p.checkLoss(source, target); err != nil {
		return err
	}

	d := compare(p, versions, source, target, describeVersion)
	for _, v := range slices.Backward(d.remove) {
		if err := p.TargetSchemas.Remove(ctx, v.Subject, v.Number); err != nil {
			p.addProblem("cannot delete %s: %v", describeVersion(v).name, err)
		}
	}
	for _, v := range d.put {
		var err error
		if old, exists := present[describeVersion(v).name]; exists && old.ID != v.ID {
			err = p.TargetSchemas.Remove(ctx, v.Subject, v.Number)
		}
		if err == nil {
			err = p.TargetSchemas.Import(ctx, v)
		}
		if err != nil {
			p.reportImport(v, err)
			p.disown(versions, describeVersion(v))
		}
	}
	return nil
}

// checkLoss returns an error if the source seems to have lost its schemas, because a registry has no ID to compare. A
// client must delete a version softly before it deletes it permanently, so few live versions vanish between two passes.
func (p *pass) checkLoss(source, target []schema.Version) error {
	ids := make(map[string]int32, len(source))
	for _, v := range source {
		ids[describeVersion(v).name] = v.ID
	}
	live, lost := 0, 0
	for _, v := range target {
		e := describeVersion(v)
		if v.Deleted || !p.owns(versions, e) {
			continue
		}
		live++
		if id, found := ids[e.name]; !found || id != v.ID {
			lost++
		}
	}
	if 2*lost > live {
		return fmt.Errorf("the source's registry no longer has %d of the %d live versions that were copied: restore "+
			"it, promote the mirror with --force, or delete those versions here too", lost, live)
	}
	return nil
}

func (p *pass) reportImport(v schema.Version, err error) {
	p.addProblem("cannot copy %s with ID %d: %v", describeVersion(v).name, v.ID, err)
}

// matchesText reports whether the source's version v is the same schema as have, if they have the same ID. It reports a
// problem otherwise. have may be the zero value.
func (p *pass) matchesText(ctx context.Context, v, have schema.Version) bool {
	same := v.Text == have.Text && slices.Equal(v.References, have.References) &&
		v.HasContract(have.Contract) && cmp.Or(v.GUID, have.GUID) == have.GUID
	if v.ID != have.ID || same {
		return true
	}
	// Only the registry can tell whether the texts differ in more than layout. The import changes only the GUID.
	probe := v
	probe.Deleted = have.Deleted
	err := p.TargetSchemas.Import(ctx, probe)
	if err != nil {
		p.reportImport(v, err)
	}
	return err == nil
}

// settingsPart is a part of the settings of a subject or a context, which the mirror owns as a whole.
type settingsPart struct {
	kind
	name, defaultName string                       // of an entry
	value             func(schema.Settings) string // "" if the part is not set
	copy              func(to *schema.Settings, from schema.Settings)
}

var levelPart = settingsPart{
	kind: levels, name: "the compatibility level of subject %q", defaultName: "the default compatibility level",
	value: func(s schema.Settings) string { return s.Level },
	copy:  func(to *schema.Settings, from schema.Settings) { to.Level = from.Level },
}

var otherPart = settingsPart{
	kind: settings, name: "the configuration of subject %q", defaultName: "the default configuration of subjects",
	value: func(s schema.Settings) string {
		s.Level = ""
		if s == (schema.Settings{}) {
			return ""
		}
		return s.String()
	},
	copy: func(to *schema.Settings, from schema.Settings) {
		from.Level = to.Level
		*to = from
	},
}

func (p *pass) copySettings(ctx context.Context, part settingsPart, source, target map[string]schema.Settings) {
	type item struct {
		subject  string
		settings schema.Settings
	}
	list := func(m map[string]schema.Settings) (all []item) {
		for _, subject := range slices.Sorted(maps.Keys(m)) {
			if part.value(m[subject]) != "" {
				all = append(all, item{subject, m[subject]})
			}
		}
		return all
	}
	describe := func(i item) entry {
		if i.subject == "" {
			return entry{name: part.defaultName, value: part.value(i.settings)}
		}
		return entry{name: fmt.Sprintf(part.name, i.subject), value: part.value(i.settings)}
	}
	set := func(subject string, from schema.Settings) error {
		return p.TargetSchemas.Configure(ctx, subject, func(s *schema.Settings) { part.copy(s, from) })
	}
	d := compare(p, part.kind, list(source), list(target), describe)
	for _, i := range d.put {
		if err := set(i.subject, i.settings); err != nil {
			p.omit("cannot copy %s: %v", describe(i).name, err)
			p.disown(part.kind, describe(i))
		}
	}
	for _, i := range d.remove {
		if err := set(i.subject, schema.Settings{}); err != nil {
			p.addProblem("cannot delete %s, which the source has deleted: %v", describe(i).name, err)
		}
	}
}
