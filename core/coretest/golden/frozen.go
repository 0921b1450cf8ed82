package golden

import (
	"fmt"
	"maps"
	"os"      //pure:ok testdata is read, test-only code
	"reflect" //pure:ok test-only code
	"slices"
	"strings"
)

// Frozen is like File, for what a release has promised to keep. The flag -update only adds lines: t fails if got lacks
// a line of the file.
func Frozen(t T, path, got string) {
	t.Helper()
	promised, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	present := map[string]bool{}
	for line := range strings.Lines(got) {
		present[line] = true
	}
	var missing strings.Builder
	for line := range strings.Lines(string(promised)) {
		if !present[line] {
			missing.WriteString(line)
		}
	}
	if missing.Len() > 0 {
		t.Errorf("%s is frozen, but these lines have changed or are gone; see docs/CONTRIBUTING.md:\n%s",
			path, missing.String())
		return
	}
	File(t, path, got)
}

// Fill sets the exported fields of the struct that p points to, at every depth, and returns p. Each value depends only
// on the name of its field, so that a new field changes no other. A slice gets one element. Maps and interfaces
// stay nil.
func Fill[P any](p P) P {
	fill(reflect.ValueOf(p).Elem(), "")
	return p
}

func fill(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(name)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name)
	case reflect.Array:
		fill(v.Index(0), name)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value, field.Name)
			}
		}
	case reflect.Map, reflect.Interface:
	default:
		hash := uint64(0)
		for _, c := range name {
			hash = 31*hash + uint64(c)
		}
		largest := uint64(1)<<min(v.Type().Bits()-1, 15) - 1
		v.Set(reflect.ValueOf(1 + hash%largest).Convert(v.Type()))
	}
}

// Fields describes the structs that are reachable from values, in one line for each field: the struct, the field, its
// type and its tag for key, which is "json" or "wire". It omits the fields that are not encoded.
func Fields(key string, values ...any) string {
	s := structs{key: key, seen: map[reflect.Type]bool{}, lines: map[string]bool{}}
	for _, v := range values {
		s.describe(reflect.TypeOf(v))
	}
	return strings.Join(slices.Sorted(maps.Keys(s.lines)), "")
}

type structs struct {
	key   string
	seen  map[reflect.Type]bool
	lines map[string]bool
}

// describe returns the name of the encoding of t, and adds the lines of the structs in t.
func (s *structs) describe(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return s.describe(t.Elem())
	case reflect.Slice:
		return "[]" + s.describe(t.Elem())
	case reflect.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), s.describe(t.Elem()))
	case reflect.Map:
		return fmt.Sprintf("map[%s]%s", s.describe(t.Key()), s.describe(t.Elem()))
	case reflect.Struct:
		s.addFields(t)
		return t.Name()
	}
	return t.Kind().String()
}

func (s *structs) addFields(t reflect.Type) {
	if s.seen[t] {
		return
	}
	s.seen[t] = true
	for field := range t.Fields() {
		tag, _, _ := strings.Cut(field.Tag.Get(s.key), ",")
		if tag == "-" || !field.IsExported() && !field.Anonymous {
			continue
		}
		line := fmt.Sprintf("%s.%s %s %s", t.Name(), field.Name, s.describe(field.Type), tag)
		s.lines[strings.TrimSpace(line)+"\n"] = true
	}
}
