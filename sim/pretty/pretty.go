// Package pretty formats requests and states for the verdicts of checkers: briefly, and without memory addresses.
package pretty

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

const (
	maxDifferences = 6  // after which a Diff is cut short
	maxItems       = 32 // after which a list is cut short
	maxPointers    = 3  // to structs, that are followed in a row
)

var verbs = regexp.MustCompile(`%[^%a-zA-Z]*[%a-zA-Z]`)

// Sprintf is fmt.Sprintf, but first replaces with its Value each struct, pointer or list that fmt would dump. The
// format must have no * and no explicit indexes.
func Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // This makes go vet check the formats of the callers.
	}
	values := slices.Clone(args)
	used := slices.DeleteFunc(verbs.FindAllString(format, -1), func(verb string) bool { return verb == "%%" })
	for i, arg := range args[:min(len(args), len(used))] {
		_, isError := arg.(error)
		_, isBytes := arg.([]byte)
		kind := reflect.ValueOf(arg).Kind()
		isComposite := kind == reflect.Struct || kind == reflect.Pointer || kind == reflect.Slice
		if isComposite && !isError && (used[i] == "%v" || used[i] == "%+v" || used[i] == "%s" && !isBytes) {
			values[i] = Value(arg)
		}
	}
	return fmt.Sprintf(format, values...)
}

// Value formats x. It follows pointers, and omits the fields that are empty or false. A pointer
// to a struct, such as a request, is preceded by the name of the struct.
func Value(x any) string {
	v := reflect.ValueOf(x)
	if _, named := x.(fmt.Stringer); !named && v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.Struct {
		return Name(x) + render(v, 0)
	}
	return render(v, 0)
}

// Name returns the name of the type of x, without its package.
func Name(x any) string {
	name := fmt.Sprintf("%T", x)
	return name[strings.LastIndexByte(name, '.')+1:]
}

// stringer returns v if it formats itself, and otherwise nil.
func stringer(v reflect.Value) fmt.Stringer {
	if !v.CanInterface() {
		return nil
	}
	s, _ := v.Interface().(fmt.Stringer)
	return s
}

// render formats v, which was reached through the given number of pointers.
func render(v reflect.Value, pointers int) string {
	indirect := v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface
	if !v.IsValid() || indirect && v.IsNil() {
		return "none"
	}
	if s := stringer(v); s != nil {
		return s.String()
	}
	switch v.Kind() {
	case reflect.Interface:
		return render(v.Elem(), pointers)
	case reflect.Pointer:
		if pointers >= maxPointers && v.Elem().Kind() == reflect.Struct {
			return "{...}"
		}
		return render(v.Elem(), pointers+1)
	case reflect.Struct:
		return "{" + strings.Join(fields(v, pointers), " ") + "}"
	case reflect.String:
		return fmt.Sprintf("%q", v.String())
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 && v.Type().Elem().PkgPath() == "" {
			return fmt.Sprintf("%.32x (%d bytes)", v.Bytes(), v.Len())
		}
		items := make([]string, v.Len())
		for i := range items {
			items[i] = render(v.Index(i), pointers)
		}
		return "[" + join(items, " ", maxItems) + "]"
	}
	return fmt.Sprint(v)
}

// fields formats the fields of a struct, including those of embedded structs. A number is shown even if it is 0.
func fields(v reflect.Value, pointers int) (list []string) {
	for i := range v.NumField() {
		switch f, field := v.Field(i), v.Type().Field(i); {
		case field.Anonymous && f.Kind() == reflect.Struct && stringer(f) == nil:
			list = append(list, fields(f, pointers)...)
		case f.Kind() == reflect.Slice && f.Len() == 0:
		case !f.IsZero() || f.CanInt() && stringer(f) == nil:
			list = append(list, field.Name+":"+render(f, pointers))
		}
	}
	return list
}

func join(items []string, separator string, limit int) string {
	if len(items) <= limit {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:limit], separator), separator, len(items)-limit)
}

// Diff names the fields in which two structs differ, such as "Epoch 2 -> 3", or returns "nothing".
func Diff[T any](from, to T) string {
	list := differences("", reflect.ValueOf(from), reflect.ValueOf(to))
	if len(list) == 0 {
		return "nothing"
	}
	return join(list, ", ", maxDifferences)
}

func differences(path string, from, to reflect.Value) (list []string) {
	switch {
	case from.Kind() == reflect.Struct && stringer(from) == nil:
		for i := range from.NumField() {
			inner := path
			if field := from.Type().Field(i); !field.Anonymous {
				inner = strings.TrimPrefix(path+"."+field.Name, ".")
			}
			list = append(list, differences(inner, from.Field(i), to.Field(i))...)
		}
	case from.Kind() != reflect.Slice || from.Type().Elem().Kind() != reflect.Struct:
		if a, b := render(from, 0), render(to, 0); a != b {
			list = append(list, fmt.Sprintf("%s %s -> %s", path, a, b))
		}
	case from.Len() == to.Len():
		for i := range from.Len() {
			list = append(list, differences(fmt.Sprintf("%s[%d]", path, i), from.Index(i), to.Index(i))...)
		}
	default:
		list = append(missing(path+" loses ", from, to), missing(path+" gains ", to, from)...)
	}
	return list
}

// missing formats the elements of the slice all that the slice some lacks, each after prefix.
func missing(prefix string, all, some reflect.Value) (list []string) {
	present := map[string]bool{}
	for i := range some.Len() {
		present[render(some.Index(i), 0)] = true
	}
	for i := range all.Len() {
		if text := render(all.Index(i), 0); !present[text] {
			list = append(list, prefix+text)
		}
	}
	return list
}
