package registry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/schema"
)

const (
	// The level has one key in requests and another in responses. Some clients send both, and one as null.
	keyLevel       = "compatibility"
	keyStoredLevel = "compatibilityLevel"

	modeReadWrite = "READWRITE"
	modeReadOnly  = "READONLY"
	modeOverride  = "READONLY_OVERRIDE" // also for the subjects that have a mode of their own
	modeImport    = "IMPORT"
)

var (
	modes  = []string{modeReadWrite, modeReadOnly, modeOverride, modeImport}
	levels = []string{
		"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE",
	}
)

// scopes returns the entries whose settings and modes apply to a subject or a context, from the innermost.
func (s *state) scopes(name string) []subject {
	return []subject{s.subjects.get(name), s.subjects.get(schema.ContextOf(name)), s.subjects.get(globalContext)}
}

// encloses reports whether scope is one of the scopes of a subject.
func encloses(scope, name string) bool {
	return scope == name || scope == schema.ContextOf(name) || scope == globalContext
}

// settings returns the effective settings of a subject or a context. As in Confluent's registry, the default and
// override metadata and rules all come from the innermost scope that has any setting.
func (s *state) settings(name string) (e schema.Settings) {
	for _, scope := range s.scopes(name) {
		outer := scope.Config
		e = cmp.Or(e, outer)
		e.Level, e.Group, e.Policy = cmp.Or(e.Level, outer.Level), cmp.Or(e.Group, outer.Group),
			cmp.Or(e.Policy, outer.Policy)
		e.Normalize = cmp.Or(e.Normalize, outer.Normalize)
		e.ValidateNewSchemas = cmp.Or(e.ValidateNewSchemas, outer.ValidateNewSchemas)
	}
	e.Level, e.Alias = cmp.Or(e.Level, levels[0]), s.subjects.get(name).Config.Alias
	return e
}

func isOn(setting *bool, byDefault bool) bool { return *cmp.Or(setting, &byDefault) }

func (s *state) mode(name string) (mode string) {
	for _, scope := range s.scopes(name) {
		if mode == "" || scope.Mode == modeOverride {
			mode = scope.Mode
		}
	}
	return cmp.Or(mode, modeReadWrite)
}

func (c *call) writable() error {
	if mode := c.st.mode(c.subject); mode == modeReadOnly || mode == modeOverride {
		return errorf(codeNotPermitted, "Subject '%s' is in %s mode.", c.subject, mode)
	}
	return nil
}

// checkNotWildcard refuses a subject that looks like a pattern for all contexts, which only lists accept. One that a
// build before commit f3f58026 has given versions stays usable.
func (c *call) checkNotWildcard() error {
	_, name := schema.SplitSubject(c.subject)
	if strings.HasPrefix(name, schema.AllContexts) && len(c.st.subjects.get(c.subject).Versions) == 0 {
		return errorf(codeInvalidSubject, "Subject '%s' stands for all contexts: name one, or use %s for the settings "+
			"and the mode of all.", c.subject, globalContext)
	}
	return nil
}

func (c *call) changeSubject(name string, edit func(*subject)) {
	sub := c.st.subjects.get(name)
	edit(&sub)
	c.changes = append(c.changes, putSubject(name, sub))
}

// hasDefaults reports whether the subject in the path has settings and a mode even if none is set.
func (c *call) hasDefaults() bool { return c.subject == defaultContext || c.subject == globalContext }

// ownSettings returns what is set for the subject, with its effective level. If nothing is set, it fails with code.
func (c *call) ownSettings(code int) (schema.Settings, error) {
	own := c.st.subjects.get(c.subject).Config
	if own == (schema.Settings{}) && !c.hasDefaults() {
		return own, errorf(code, "Subject '%s' has no compatibility level of its own.", c.subject)
	}
	own.Level = c.st.settings(c.subject).Level
	return own, nil
}

func getConfig(c *call) (any, error) {
	if c.flag("defaultToGlobal") {
		return c.st.settings(c.subject), nil
	}
	return c.ownSettings(codeNoSubjectConfig)
}

// settingsBody has the fields of a request that changes settings.
type settingsBody struct {
	schema.Settings
	RequestedLevel string `json:"compatibility"`
}

// putConfig replaces each setting in the request as a whole. A null value removes it.
func putConfig(c *call) (any, error) {
	var req map[string]json.RawMessage
	if len(c.body) > maxExtraBytes {
		return nil, errorf(codeBadRequest, "The settings exceed %d bytes.", maxExtraBytes)
	}
	if err := cmp.Or(c.decode(&req), checkFields[settingsBody](c.body, codeNotPermitted)); err != nil {
		return nil, err
	}
	settings, err := overlay(c.st.subjects.get(c.subject).Config, req)
	if err != nil {
		return nil, errorf(codeNotPermitted, "A setting is not supported, or not with this value: %.300v. Correct it, "+
			"or omit it.", err)
	}
	if string(req[keyLevel]) == `""` {
		return nil, invalidLevel("")
	}
	if req["alias"] != nil && settings.Alias != "" { // validation at publish could reveal the target's schemas
		target := schema.Qualify(schema.ContextOf(c.subject), settings.Alias)
		if err := c.require(event.ACLDescribe, target); err != nil {
			return nil, err
		}
	}
	c.changeSubject(c.subject, func(s *subject) { s.Config = settings })
	return req, cmp.Or(checkSettings(c.subject, settings), c.writable(), c.checkNotWildcard())
}

// overlay returns old with the fields of a request.
func overlay(old schema.Settings, req map[string]json.RawMessage) (settings schema.Settings, _ error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(old.String()), &fields); err != nil {
		return settings, err
	}
	maps.Copy(fields, req)
	if level, ok := req[keyLevel]; ok && (string(level) != "null" || req[keyStoredLevel] == nil) {
		fields[keyStoredLevel] = level
	}
	delete(fields, keyLevel)
	maps.DeleteFunc(fields, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	text, err := json.Marshal(fields)
	if err != nil {
		return settings, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields() // This finds keyLevel in another case, which checkFields allows.
	err = decoder.Decode(&settings)
	settings.Level, settings.Policy = strings.ToUpper(settings.Level), strings.ToUpper(settings.Policy)
	return settings, err
}

func invalidLevel(level string) error {
	return errorf(codeInvalidLevel, "Invalid compatibility level %.40q: use %s.", level, strings.Join(levels, ", "))
}

// checkSettings refuses invalid settings, and those that turn on a feature of Confluent's that is absent here.
func checkSettings(scope string, s schema.Settings) error {
	switch {
	case s.Alias != "" && isContext(scope):
		return unsupported("An alias for a whole context", "set one for each subject")
	case s.Level != "" && !slices.Contains(levels, s.Level):
		return invalidLevel(s.Level)
	case s.Policy != "" && s.Policy != "STRICT":
		return unsupported("Another compatibilityPolicy than STRICT", "omit it, or lower the compatibility level")
	case isOn(s.ValidateFields, false):
		return unsupported("validateFields", "set it to false, and check reserved fields before registering")
	case isOn(s.ValidateRules, false):
		return unsupported("validateRules", "set it to false; serializers report invalid expressions")
	case s.AliasForDEKs != "":
		return unsupported("aliasForDeks", "omit it; this registry stores no encryption keys")
	case len(s.String()) > maxExtraBytes:
		return errorf(codeBadRequest, "The settings exceed %d bytes.", maxExtraBytes)
	case s.Alias != "" && checkSubject(s.Alias) != nil:
		return checkSubject(s.Alias)
	}
	return cmp.Or(checkRules(s.DefaultRuleSet), checkRules(s.OverrideRuleSet))
}

func deleteConfig(c *call) (any, error) {
	own, err := c.ownSettings(codeSubjectNotFound)
	c.changeSubject(c.subject, func(s *subject) { s.Config = schema.Settings{} })
	return own, cmp.Or(err, c.writable())
}

type modeBody struct {
	Mode string `json:"mode"`
}

func getMode(c *call) (any, error) {
	own := c.st.subjects.get(c.subject).Mode
	switch {
	case c.flag("defaultToGlobal"), own == "" && c.hasDefaults():
		return modeBody{c.st.mode(c.subject)}, nil
	case own == "":
		return nil, errorf(codeNoSubjectMode, "Subject '%s' has no mode of its own.", c.subject)
	}
	return modeBody{own}, nil
}

func putMode(c *call) (any, error) {
	var req modeBody
	if err := cmp.Or(c.decode(&req), checkFields[modeBody](c.body, codeInvalidMode)); err != nil {
		return nil, err
	}
	req.Mode = strings.ToUpper(req.Mode)
	if !slices.Contains(modes, req.Mode) {
		return nil, errorf(codeInvalidMode, "Invalid mode: use %s, or DELETE to remove it.", strings.Join(modes, ", "))
	}
	if req.Mode == modeImport && c.st.mode(c.subject) != modeImport && !c.flag("force") {
		for name, sub := range c.st.subjects.all {
			if encloses(c.subject, name) && len(sub.Versions) > 0 {
				return nil, errorf(codeNotPermitted, "Schemas are already registered: set force=true to import "+
					"beside them.")
			}
		}
	}
	c.changeSubject(c.subject, func(s *subject) { s.Mode = req.Mode })
	return req, c.checkNotWildcard()
}

// deleteMode also removes the modes of a context's subjects, if the parameter "recursive" is set.
func deleteMode(c *call) (any, error) {
	own, recursive := c.st.subjects.get(c.subject).Mode, c.flag("recursive")
	if own == "" && !c.hasDefaults() && !recursive {
		return nil, errorf(codeSubjectNotFound, "Subject '%s' has no mode of its own.", c.subject)
	}
	for name, sub := range c.st.subjects.all {
		if sub.Mode != "" && (name == c.subject || recursive && schema.ContextOf(name) == c.subject) {
			c.changeSubject(name, func(s *subject) { s.Mode = "" })
		}
	}
	return modeBody{cmp.Or(own, c.st.mode(c.subject))}, nil
}
