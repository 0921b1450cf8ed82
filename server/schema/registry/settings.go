package registry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

const (
	keyLevel     = "compatibilityLevel"
	keyGroup     = "compatibilityGroup"
	keyValidate  = "validateNewSchemas"
	keyNormalize = "normalize"

	modeReadWrite = "READWRITE"
	modeReadOnly  = "READONLY"
	modeImport    = "IMPORT"
)

var levels = []string{
	"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE",
}

// config returns a subject's effective settings.
func (s *state) config(name string) map[string]any {
	config := map[string]any{keyLevel: levels[0]}
	maps.Copy(config, s.subjects[global].Config)
	maps.Copy(config, s.subjects[name].Config)
	return config
}

func (s *state) mode(name string) string {
	return cmp.Or(s.subjects[name].Mode, s.subjects[global].Mode, modeReadWrite)
}

func (c *call) writable() error {
	if c.st.mode(c.subject) == modeReadOnly {
		return errorf(codeNotPermitted, "Subject '%s' is in READONLY mode.", c.subject)
	}
	return nil
}

func (c *call) changeSubject(edit func(*subject)) {
	sub := c.st.subjects[c.subject]
	edit(&sub)
	c.changes = []change{putSubject(c.subject, sub)}
}

func getConfig(c *call) (any, error) {
	if c.subject != global && c.st.subjects[c.subject].Config == nil && !c.flag("defaultToGlobal") {
		return nil, errorf(codeNoSubjectConfig, "Subject '%s' has no compatibility level of its own.", c.subject)
	}
	return c.st.config(c.subject), nil
}

func putConfig(c *call) (any, error) {
	var req map[string]any
	if len(c.body) > maxExtraBytes {
		return nil, errorf(codeBadRequest, "The settings exceed %d bytes.", maxExtraBytes)
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	config := map[string]any{}
	maps.Copy(config, c.st.subjects[c.subject].Config)
	if req["compatibility"] != nil {
		delete(req, keyLevel) // a synonym, which some clients send as null
	}
	for _, key := range slices.Sorted(maps.Keys(req)) {
		if err := c.applySetting(config, key, req[key]); err != nil {
			return nil, err
		}
	}
	c.changeSubject(func(s *subject) { s.Config = config })
	return req, c.writable()
}

// fixedSettings holds Confluent's other settings that have a value which describes this registry. Any other value is
// refused: ignoring a default rule set, for example, could leave fields unencrypted.
var fixedSettings = map[string]any{
	"alias": "", "aliasForDeks": "", "compatibilityPolicy": "", "validateFields": false, "validateRules": false,
}

// applySetting changes config. A null value restores the default.
func (c *call) applySetting(config map[string]any, key string, value any) error {
	if key == "compatibility" {
		key = keyLevel
	}
	text, isText := value.(string)
	_, isFlag := value.(bool)
	switch {
	case value == nil:
		delete(config, key)
	case key == keyLevel:
		config[key] = strings.ToUpper(text)
		if !slices.Contains(levels, strings.ToUpper(text)) {
			return errorf(codeInvalidLevel, "Invalid compatibility level: use %s.", strings.Join(levels, ", "))
		}
	case key == keyGroup && isText, key == keyNormalize && isFlag, key == keyValidate && isFlag:
		config[key] = value
	case (isText || isFlag) && value == fixedSettings[key]:
	default:
		return errorf(codeNotPermitted, "The setting %.100q is not supported, or not with this value: use "+
			"compatibility, %s, %s or %s.", key, keyGroup, keyNormalize, keyValidate)
	}
	return nil
}

func deleteConfig(c *call) (any, error) {
	if c.subject != global && c.st.subjects[c.subject].Config == nil {
		return nil, errorf(codeSubjectNotFound, "Subject '%s' has no compatibility level of its own.", c.subject)
	}
	c.changeSubject(func(s *subject) { s.Config = nil })
	return c.st.config(c.subject), c.writable()
}

type modeBody struct {
	Mode string `json:"mode"`
}

func getMode(c *call) (any, error) {
	if c.subject != global && c.st.subjects[c.subject].Mode == "" && !c.flag("defaultToGlobal") {
		return nil, errorf(codeNoSubjectMode, "Subject '%s' has no mode of its own.", c.subject)
	}
	return modeBody{c.st.mode(c.subject)}, nil
}

func putMode(c *call) (any, error) {
	var req modeBody
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	populated := len(c.st.subjects[c.subject].Versions) > 0 || c.subject == global && len(c.st.schemas) > 0
	req.Mode = strings.ToUpper(req.Mode)
	switch {
	case req.Mode != modeReadWrite && req.Mode != modeReadOnly && req.Mode != modeImport:
		return nil, errorf(codeInvalidMode, "Invalid mode: use READWRITE, READONLY or IMPORT.")
	case req.Mode == modeImport && c.st.mode(c.subject) != modeImport && populated && !c.flag("force"):
		return nil, errorf(codeNotPermitted, "Schemas are already registered: set force=true to import beside them.")
	}
	c.changeSubject(func(s *subject) { s.Mode = req.Mode })
	return req, nil
}

func deleteMode(c *call) (any, error) {
	if c.subject != global && c.st.subjects[c.subject].Mode == "" {
		return nil, errorf(codeSubjectNotFound, "Subject '%s' has no mode of its own.", c.subject)
	}
	c.changeSubject(func(s *subject) { s.Mode = "" })
	return modeBody{c.st.mode(c.subject)}, nil
}
