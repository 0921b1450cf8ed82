package textfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// UnmarshalJSON decodes one JSON value that a person may have edited. Its error names a field that is unknown, repeated
// or of the wrong type, or that has the tag required:"true" and is absent or null.
func UnmarshalJSON(text []byte, v any) error {
	var document any
	err := json.Unmarshal(text, v, json.RejectUnknownMembers(true))
	if err == nil {
		err = json.Unmarshal(text, &document)
	}
	if err != nil {
		return ExplainJSON(text, err)
	}
	return checkRequired(reflect.TypeOf(v), document, "")
}

// ExplainJSON words an error from decoding text in terms of the text, not of Go's types.
func ExplainJSON(text []byte, err error) error {
	var offset int64
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		offset, err = e.ByteOffset, fmt.Errorf("invalid JSON in %s: %w", describe(e.JSONPointer), e.Err)
	} else if e, ok := errors.AsType[*json.SemanticError](err); ok {
		offset = e.ByteOffset
		switch {
		case errors.Is(e.Err, json.ErrUnknownName):
			err = fmt.Errorf("%s is unknown: correct its name, or remove it", describe(e.JSONPointer))
		case e.Err != nil:
			err = fmt.Errorf("%s is invalid: %.200w", describe(e.JSONPointer), e.Err)
		case e.GoType != nil:
			err = fmt.Errorf("%s must be %s", describe(e.JSONPointer), describeType(e.GoType))
		}
	}
	if !bytes.Contains(bytes.TrimSpace(text), []byte{'\n'}) {
		return err
	}
	return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:min(int(offset), len(text))], []byte{'\n'}), err)
}

func describe(p jsontext.Pointer) string {
	if p == "" {
		return "the text"
	}
	return fmt.Sprintf("the field %.200q", string(p[1:]))
}

func describeType(t reflect.Type) string {
	return cmp.Or(map[reflect.Kind]string{
		reflect.Struct: "an object", reflect.Map: "an object", reflect.Slice: "a list", reflect.String: "a string",
		reflect.Bool: "true or false",
	}[t.Kind()], "a number")
}

// checkRequired compares a decoded document with the type that it has filled.
func checkRequired(t reflect.Type, document any, at jsontext.Pointer) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if list, ok := document.([]any); ok && t.Kind() == reflect.Slice {
		for i, item := range list {
			at := at.AppendToken(fmt.Sprint(i))
			if item == nil {
				return fmt.Errorf("%s is null: give it a value, or remove it", describe(at))
			}
			if err := checkRequired(t.Elem(), item, at); err != nil {
				return err
			}
		}
	}
	if object, ok := document.(map[string]any); ok && t.Kind() == reflect.Struct {
		for f := range t.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			var err error
			if f.Anonymous && name == "" {
				err = checkRequired(f.Type, object, at)
			} else if object[name] != nil {
				err = checkRequired(f.Type, object[name], at.AppendToken(name))
			} else if f.Tag.Get("required") != "" {
				err = fmt.Errorf("%s is missing", describe(at.AppendToken(name)))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
