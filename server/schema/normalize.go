package schema

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// normalize has nothing to add, because the canonical form has sorted keys.
func (s *jsonSchema) normalize(canonical any) any { return canonical }

// normalize sorts aliases.
func (s *avroSchema) normalize(canonical any) any {
	tree, err := parseMeasuredJSON(canonical.(json.RawMessage))
	if err != nil {
		return canonical
	}
	_ = walkJSON("", tree, func(key string, v any) error { // never fails
		if aliases, ok := v.([]any); ok && key == "aliases" {
			slices.SortStableFunc(aliases, func(a, b any) int {
				x, _ := a.(string)
				y, _ := b.(string)
				return cmp.Compare(x, y)
			})
		}
		return nil
	})
	return tree
}

// normalize sorts imports, enum values, reservations and undeclared options.
func (s *protobufSchema) normalize(canonical any) any {
	d := &descriptorpb.FileDescriptorProto{}
	if proto.Unmarshal(canonical.([]byte), d) != nil { // it starts with the names that have hyphens
		return canonical
	}
	setImports(d, slices.Sorted(slices.Values(d.Dependency)))
	eachOptions(d.ProtoReflect(), func(o protoreflect.Message, _ protoreflect.FieldDescriptor) {
		options := o.Interface().(interface {
			GetUninterpretedOption() []*descriptorpb.UninterpretedOption
		})
		slices.SortStableFunc(options.GetUninterpretedOption(), func(a, b *descriptorpb.UninterpretedOption) int {
			return slices.CompareFunc(a.Name, b.Name, func(x, y *descriptorpb.UninterpretedOption_NamePart) int {
				return cmp.Compare(x.GetNamePart(), y.GetNamePart())
			})
		})
	})
	_ = walk.DescriptorProtos(d, func(_ protoreflect.FullName, m proto.Message) error { // never fails
		switch m := m.(type) {
		case *descriptorpb.DescriptorProto:
			slices.Sort(m.ReservedName)
			sortBy(m.ReservedRange, (*descriptorpb.DescriptorProto_ReservedRange).GetStart)
		case *descriptorpb.EnumDescriptorProto:
			slices.Sort(m.ReservedName)
			sortBy(m.ReservedRange, (*descriptorpb.EnumDescriptorProto_EnumReservedRange).GetStart)
			sortBy(m.Value, (*descriptorpb.EnumValueDescriptorProto).GetNumber)
		}
		return nil
	})
	return marshalSorted(d)
}

func sortBy[T any](items []T, key func(T) int32) {
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}
