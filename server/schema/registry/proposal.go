package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/schema"
)

const (
	maxExtraBytes = 64 << 10 // of a schema's references, metadata and rules, and of a subject's settings
	// versionProperty holds a version's own number, which gives it an ID of its own.
	versionProperty = "confluent:version"
	tagsRemedy      = "register the schema with the tags in its text, or in metadata.tags"
)

// proposal is the schema in a request.
type proposal struct {
	schema.Definition
	ID            int32       `json:"id"`
	GUID          schema.GUID `json:"guid"`
	Version       int32       `json:"version"`
	TagsToAdd     []struct{}  `json:"schemaTagsToAdd"`
	TagsToRemove  []struct{}  `json:"schemaTagsToRemove"`
	PropagateTags bool        `json:"propagateSchemaTags"`

	subject  string
	compiled *schema.Schema
	// inherited is what a new version would have: the request's metadata and rules or else the latest version's, merged
	// with the subject's settings. It has versionProperty only if the request has.
	inherited    schema.Contract
	inheritsText bool
	numbered     bool // a new version gets versionProperty
	// deletedReference is set if a reference is to a soft-deleted version, which a new schema may not use.
	deletedReference error
}

// proposalBody has the fields of a request with a schema. Clients send back what they have fetched, so it also has the
// fields with which a response describes where a schema is stored. Those say nothing about the schema.
type proposalBody struct {
	proposal
	Subject      any `json:"subject"`
	Deleted      any `json:"deleted"`
	Timestamp    any `json:"ts"`
	MaxID        any `json:"maxId"`
	Aliases      any `json:"aliases"`
	Associations any `json:"associations"`
	FoundTags    any `json:"schemaTags"`
}

// jsonSize measures a field without building its value. It adds up repeated fields, which a decoder would merge.
type jsonSize int

func (n *jsonSize) UnmarshalJSON(text []byte) error {
	*n += jsonSize(len(text))
	return nil
}

func errExtraTooLarge() error {
	return errorf(codeTooLarge, "References, metadata and rules exceed %d bytes.", maxExtraBytes)
}

// checkSize limits a contract as it is stored, with its defaults and what it has inherited.
func checkSize(contract schema.Contract) error {
	text, err := json.Marshal(contract)
	if len(text) > maxExtraBytes {
		return errExtraTooLarge()
	}
	return err
}

func checkRules(rules *schema.RuleSet) error {
	if err := rules.Check(); err != nil {
		return errorf(codeInvalidRuleSet, "Invalid rule set: %v.", err)
	}
	return nil
}

func (c *call) decodeProposal() (p *proposal, _ error) {
	var extra struct{ References, Metadata, RuleSet jsonSize }
	if err := c.decode(&extra); err != nil {
		return nil, err
	}
	if extra.References+extra.Metadata+extra.RuleSet > maxExtraBytes {
		return nil, errExtraTooLarge()
	}
	switch err := c.decode(&p); {
	case err != nil:
		return nil, err
	case p == nil:
		return nil, errorf(codeInvalidSchema, `Invalid schema: send an object with the field "schema".`)
	case len(p.TagsToAdd)+len(p.TagsToRemove) > 0 || p.PropagateTags:
		return nil, errorf(codeInvalidSchema, "schemaTagsToAdd, schemaTagsToRemove and propagateSchemaTags are not "+
			"supported: %s.", tagsRemedy)
	}
	if p.Type == schema.Avro {
		p.Type = ""
	}
	return p, cmp.Or(checkFields[proposalBody](c.body, codeInvalidSchema), checkSize(p.Contract))
}

// proposal compiles the request's schema for a subject. It accepts any schema that could be stored, so that clients can
// find those. With textOptional, a request without a text means that of the latest version.
func (c *call) proposal(subject string, textOptional bool) (*proposal, error) {
	p, err := c.decodeProposal()
	if err != nil {
		return nil, err
	}
	p.subject = subject
	var previous schema.Definition
	if v, err := c.st.version(subject, latest, false); err == nil {
		previous = c.st.schemaOf(subject, v).Definition
	}
	if strings.TrimSpace(p.Text) == "" {
		if !textOptional || previous.Text == "" {
			return nil, errorf(codeInvalidSchema, `Invalid schema: the field "schema" is missing or empty.`)
		}
		if p.Type != "" && p.Type != previous.Type ||
			len(p.References) > 0 && !slices.Equal(p.References, previous.References) {
			return nil, errorf(codeInvalidSchema, `Invalid schema: a request without the field "schema" keeps the `+
				"latest version's type and references. Send the text too.")
		}
		p.Type, p.Text, p.References = previous.Type, previous.Text, slices.Clone(previous.References)
		p.inheritsText = true
	}
	p.inherit(previous.Contract, c.st.settings(subject))
	if err := c.pinReferences(p); err != nil {
		return nil, err
	}
	d := p.Qualified(schema.ContextOf(subject))
	p.compiled, err = c.registry.workspace.For(c.Caller.Principal).Compile(c.Context(), d, c.st.resolve)
	switch {
	case err != nil && c.Context().Err() != nil:
		return nil, c.Context().Err()
	case errors.Is(err, schema.ErrTooLarge), errors.Is(err, schema.ErrMemory):
		return nil, errorf(codeTooLarge, "Invalid schema: %v.", err)
	case err != nil:
		return nil, errorf(codeInvalidSchema, "Invalid schema: %v", err)
	}
	return p, nil
}

func (p *proposal) inherit(previous schema.Contract, settings schema.Settings) {
	p.inherited = settings.Apply(schema.Contract{
		Metadata: cmp.Or(p.Metadata, previous.Metadata), RuleSet: cmp.Or(p.RuleSet, previous.RuleSet),
	})
	_, has := p.inherited.Property(versionProperty)
	p.numbered = has || p.Version != 0
	// The number of the latest version would keep a serializer from finding its schema among the earlier ones.
	if _, sent := p.Property(versionProperty); has && !sent {
		p.inherited = p.inherited.WithoutProperty(versionProperty)
	}
}

// pinReferences checks that the caller may use each reference, and replaces the version "latest" with its number.
func (c *call) pinReferences(p *proposal) error {
	for i, r := range p.References {
		subject := schema.Qualify(schema.ContextOf(p.subject), r.Subject)
		if err := c.require(event.ACLDescribe, subject); err != nil {
			return err
		}
		v, err := c.st.version(subject, r.Version, c.flag("deleted"))
		if err != nil {
			p.deletedReference = fmt.Errorf("reference %q: version %d of subject '%s' is deleted", r.Name, r.Version,
				subject)
			v, err = c.st.version(subject, r.Version, true)
		}
		if err != nil {
			return errorf(codeInvalidSchema, "Invalid schema: reference %q: %v", r.Name, err)
		}
		p.References[i].Version = v.Number
	}
	return nil
}

// match returns the newest of the versions that has p's text and one of the contracts. It prefers the earlier contract,
// and then the same text to an equivalent one.
func (c *call) match(p *proposal, versions []version, contracts ...schema.Contract) (version, bool) {
	same := func(stored *storedSchema) bool { return c.registry.hasText(c.st, stored, p.compiled) }
	for _, contract := range contracts {
		for _, hasText := range []func(*storedSchema) bool{same, c.equivalent(p)} {
			for _, v := range slices.Backward(versions) {
				stored := c.st.schemaOf(p.subject, v)
				if c.Context().Err() == nil && hasText(stored) && hasContract(stored, v.Number, contract) {
					return v, true
				}
			}
		}
	}
	return version{}, false
}

// equivalent returns the test for a schema that p's sender has in another form. Avro serializers send a schema with its
// references inlined, and with "normalize" another registry has stored the normal form.
func (c *call) equivalent(p *proposal) func(*storedSchema) bool {
	normalize := p.Type != schema.JSON && (c.flag("normalize") || isOn(c.st.settings(p.subject).Normalize, false))
	return func(stored *storedSchema) bool {
		inlined := p.Type == "" && len(p.References) == 0 && len(stored.References) > 0
		if stored.Type != p.Type || !normalize && !inlined {
			return false
		}
		s, err := c.registry.compile(c.st, stored)
		return err == nil && (normalize && s.NormalGUID == p.compiled.NormalGUID || s.InlinedGUID == p.compiled.GUID)
	}
}

// hasContract reports whether a version has the wanted metadata and rules. Either side may lack versionProperty.
func hasContract(stored *storedSchema, number int, want schema.Contract) bool {
	wanted, isWanted := want.Property(versionProperty)
	if _, has := stored.Property(versionProperty); has == isWanted {
		return stored.HasContract(want)
	}
	return (!isWanted || wanted == strconv.Itoa(number)) &&
		stored.WithoutProperty(versionProperty).Equal(want.WithoutProperty(versionProperty))
}
