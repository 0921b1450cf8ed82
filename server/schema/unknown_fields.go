package schema

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// UnknownFields returns the paths of the fields that json.Unmarshal drops when it decodes text into a T, such as
// "ruleSet.domainRules.exp". A field that is null does not count, because it sets nothing. Unlike
// json.Decoder.DisallowUnknownFields, this also looks into types that have an UnmarshalJSON method.
func UnknownFields[T any](text []byte) []string {
	return unknownFields(text, reflect.TypeFor[T](), "")
}

// unknownFields skips a value of the wrong JSON type, which the decoder reports.
func unknownFields(text []byte, t reflect.Type, prefix string) (paths []string) {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return unknownFields(text, t.Elem(), prefix)
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Struct:
		var items []json.RawMessage
		_ = json.Unmarshal(text, &items) // See above.
		for _, item := range items {
			paths = append(paths, unknownFields(item, t.Elem(), prefix)...)
		}
	case kind == reflect.Struct:
		var fields map[string]json.RawMessage
		_ = json.Unmarshal(text, &fields) // See above.
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if fieldType := typeOfField(t, name); fieldType != nil {
				paths = append(paths, unknownFields(fields[name], fieldType, prefix+name+".")...)
			} else if string(fields[name]) != "null" {
				paths = append(paths, prefix+name)
			}
		}
	}
	return paths
}

// typeOfField returns the type of the field whose json tag has a name, or nil. Like the decoder, it ignores case.
func typeOfField(t reflect.Type, name string) reflect.Type {
	for _, field := range reflect.VisibleFields(t) {
		if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); tag != "" && strings.EqualFold(tag, name) {
			return field.Type
		}
	}
	return nil
}
