package coordinators

import (
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/coordinator/group"
)

// setNonzero gives v a value that differs from the zero value in more than being allocated.
func setNonzero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case reflect.Struct:
		setNonzero(v.Field(0))
	default:
		v.SetInt(1)
	}
}

func TestSameGroup_ComparesEveryField(t *testing.T) {
	newView := func() *group.View { return &group.View{Members: make([]group.MemberView, 2)} }
	if !sameGroup(newView(), newView()) {
		t.Fatal("got a difference between equal views")
	}
	for _, part := range []func(*group.View) any{
		func(v *group.View) any { return v },
		func(v *group.View) any { return &v.Members[1] },
	} {
		for field := range reflect.TypeOf(part(newView())).Elem().Fields() {
			changed := newView()
			setNonzero(reflect.ValueOf(part(changed)).Elem().FieldByIndex(field.Index))
			if sameGroup(newView(), changed) {
				t.Errorf("got no difference after a change of %s", field.Name)
			}
		}
	}
}
