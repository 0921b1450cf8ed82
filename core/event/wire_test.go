package event

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/wire"
)

func emptyLike(s wire.Struct) wire.Struct {
	return reflect.New(reflect.TypeOf(s).Elem()).Interface().(wire.Struct)
}

// sample returns a value of the type of s in which no two fields are equal, apart from bools.
func sample(s wire.Struct) wire.Struct {
	n := 0
	var fill func(v reflect.Value)
	fill = func(v reflect.Value) {
		n++
		switch v.Kind() {
		case reflect.Bool:
			v.SetBool(true)
		case reflect.String:
			v.SetString(fmt.Sprint("s", n))
		case reflect.Interface:
			v.Set(reflect.ValueOf(&AdminReply{Code: Code(n)}))
		case reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0))
		case reflect.Array:
			fill(v.Index(0))
		case reflect.Struct:
			for field, value := range v.Fields() {
				if field.Tag.Get("wire") != "-" {
					fill(value)
				}
			}
		default:
			v.Set(reflect.ValueOf(-n).Convert(v.Type()))
		}
	}
	s = emptyLike(s)
	fill(reflect.ValueOf(s).Elem())
	return s
}

// The golden file pins the name, the field numbers and the encoding of every struct.
func TestWire_Golden(t *testing.T) {
	var text strings.Builder
	for _, s := range wireStructs {
		text.WriteString(reflect.TypeOf(s).Elem().Name())
		for field := range reflect.TypeOf(s).Elem().Fields() {
			fmt.Fprintf(&text, " %s:%s", field.Tag.Get("wire"), field.Name)
		}
		fmt.Fprintf(&text, "\n\t[%x]\n", wire.Marshal(nil, sample(s)))
	}
	golden.File(t, "testdata/wire.txt", text.String())
}

// A later release may add fields, but brokers of earlier ones must still read the others.
func TestWire_IsFrozen(t *testing.T) {
	var values []any
	for _, s := range wireStructs {
		values = append(values, s)
	}
	golden.Frozen(t, "testdata/frozen.txt", golden.Fields("wire", values...))
}

func TestWire_RoundTripSkipsUnknownFields(t *testing.T) {
	for _, s := range wireStructs {
		for _, want := range []wire.Struct{emptyLike(s), sample(s)} {
			got := emptyLike(s)
			err := wire.Unmarshal(append(wire.Marshal(nil, want), 127, 2, 'h', 'i'), got)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %#v, %v; want %#v", got, err, want)
			}
		}
	}
}

// A list of zero values has the most memory for each encoded byte, and a decoder must still accept it.
func TestWire_AcceptsLongLists(t *testing.T) {
	for _, s := range wireStructs {
		for field := range reflect.TypeOf(s).Elem().Fields() {
			if field.Type.Kind() != reflect.Slice || field.Tag.Get("wire") == "-" {
				continue
			}
			for _, n := range []int{0, 2000} {
				if n == 0 && field.Type.Elem().Kind() == reflect.Uint8 {
					continue
				}
				want, got := emptyLike(s), emptyLike(s)
				reflect.ValueOf(want).Elem().FieldByIndex(field.Index).Set(reflect.MakeSlice(field.Type, n, n))
				if err := wire.Unmarshal(wire.Marshal(nil, want), got); err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%T.%s with %d elements has changed: %v", s, field.Name, n, err)
				}
			}
		}
	}
}

func TestUnmarshal_RejectsUnknownTypes(t *testing.T) {
	p := Marshal(nil, &AdminReply{})
	p[slices.Index(p, 'A')] = 'B'
	if _, err := Unmarshal(p); !errors.Is(err, wire.ErrUnknown) {
		t.Errorf("got %v, want ErrUnknown", err)
	}
}

// FuzzWire decodes arbitrary input as each struct that has a generated codec.
func FuzzWire(f *testing.F) {
	for i, s := range wireStructs {
		f.Add(uint8(i), wire.Marshal(nil, sample(s)))
	}
	f.Fuzz(func(t *testing.T, index uint8, p []byte) {
		d := fuzz.Decoder[wire.Struct]{
			Decode: func(p []byte) (wire.Struct, error) {
				s := emptyLike(wireStructs[int(index)%len(wireStructs)])
				return s, wire.Unmarshal(p, s)
			},
			Encode: func(s wire.Struct) []byte { return wire.Marshal(nil, s) },
			Same:   func(a, b wire.Struct) bool { return reflect.DeepEqual(a, b) },
		}
		d.Check(t, p)
	})
}
