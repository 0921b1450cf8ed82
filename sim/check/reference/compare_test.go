package reference

import (
	"reflect"
	"testing"
)

// The comparisons list their fields, because reflection is too slow for every step.
func TestComparisons_NoticeEveryField(t *testing.T) {
	checkEveryField(t, sameHardState)
	checkEveryField(t, sameBroker)
}

func checkEveryField[T any](t *testing.T, same func(a, b *T) bool) {
	for i := range reflect.TypeFor[T]().NumField() {
		var zero, changed T
		change(reflect.ValueOf(&changed).Elem().Field(i))
		if same(&zero, &changed) {
			t.Errorf("the comparison of %T ignores %s", zero, reflect.TypeFor[T]().Field(i).Name)
		}
	}
}

// change makes the zero value v another value.
func change(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		change(v.Field(0))
	case reflect.Array:
		change(v.Index(0))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("changed")
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

func TestState_DescribesAMissingReplica(t *testing.T) {
	if got, want := (*state)(nil).String(), "{the broker has no replica yet}"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
