package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// compilePortable is compileSources for a schema that a registry may store. The result has the corrected text, and the
// verdicts on the text as it was written (docs/internals/design/interfaces.md#the-schema-registry).
func compilePortable(d Definition, c *collector) (*Schema, error) {
	s, err := compileSources(d, c)
	if err != nil {
		return nil, err
	}
	if text := s.format.portable(d.Text); text != d.Text {
		guid, verdicts := s.GUID, s.verdicts // The rest of s must not add to the memory of the next compilation.
		s, err = compileInstead(d, c, text)
		if err != nil { // The corrected text exceeds a limit, so the schema stays as it was written.
			return compileSources(d, c)
		}
		s.writtenGUID, s.verdicts = guid, verdicts
	}
	if d.Serialized() {
		text, err := s.ProtobufText(false)
		if err == nil {
			_, err = compileInstead(d, c, text)
		}
		if err != nil {
			s.verdicts.notAsImport = fmt.Errorf("clients could not read the descriptor as source (%.500v): register "+
				"its source instead", err)
		}
	}
	return s, nil
}

// compileInstead compiles another text with the references of d, which c has collected.
func compileInstead(d Definition, c *collector, text string) (_ *Schema, err error) {
	defer recoverError(&err)
	other, last := *c, len(c.sources)-1
	other.bytes += len(text) - len(d.Text)
	if other.bytes > MaxBytes {
		return nil, ErrTooLarge
	}
	other.sources = append(c.sources[:last:last], source{text: text, references: d.References})
	d.Text = text
	return compileSources(d, &other)
}

// printJSON returns a parsed value on one line, with sorted keys.
func printJSON(v any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // it came from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

// printLike is printJSON for a value that was parsed from model and then changed. It keeps the order of the model's
// keys, from which some clients take the order of columns.
func printLike(model string, v any) string {
	in := jsontext.NewDecoder(strings.NewReader(model), jsontext.AllowDuplicateNames(true),
		jsontext.AllowInvalidUTF8(true))
	return string(appendLike(nil, in, v))
}

// appendLike appends v and consumes the model's next value. The model is valid JSON, so reading it cannot fail.
func appendLike(out []byte, model *jsontext.Decoder, v any) []byte {
	object, isObject := v.(map[string]any)
	list, isList := v.([]any)
	closer, separator := byte('}'), ""
	switch kind := model.PeekKind(); {
	case isObject && kind == '{':
		out = append(out, '{')
		_, _ = model.ReadToken()
		rest := maps.Clone(object)
		for model.PeekKind() == '"' {
			token, _ := model.ReadToken()
			name := token.String()
			member, kept := rest[name]
			if !kept {
				_ = model.SkipValue()
				continue
			}
			delete(rest, name)
			out = appendLike(append(out, separator+printJSON(name)+":"...), model, member)
			separator = ","
		}
		for _, name := range sortedKeys(rest) {
			out = append(out, separator+printJSON(name)+":"+printJSON(rest[name])...)
			separator = ","
		}
	case isList && kind == '[':
		out, closer = append(out, '['), ']'
		_, _ = model.ReadToken()
		for _, item := range list {
			out = appendLike(append(out, separator...), model, item)
			separator = ","
		}
		for model.PeekKind() != ']' && model.SkipValue() == nil { // these items were removed
		}
	default:
		if kind != ']' {
			_ = model.SkipValue()
		}
		return append(out, printJSON(v)...)
	}
	_, _ = model.ReadToken()
	return append(out, closer)
}
