package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protobufScope counts the uses of each name in a file or message.
type protobufScope map[string]int

// claim returns name, with a number if it is taken.
func (s protobufScope) claim(name string) *string {
	unique := name
	for s[unique] > 0 {
		s[name]++
		unique = fmt.Sprint(name, "_", s[name])
	}
	s[unique] = 1
	return &unique
}

// eachScope visits the file d, as a message without fields, and each message in it.
func eachScope(d *descriptorpb.FileDescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	visit(&descriptorpb.DescriptorProto{NestedType: d.MessageType, EnumType: d.EnumType})
	_ = walk.DescriptorProtos(d, func(_ protoreflect.FullName, m proto.Message) error { // never fails
		if m, ok := m.(*descriptorpb.DescriptorProto); ok {
			visit(m)
		}
		return nil
	})
}

// separateEnumValues prefixes a value with its enum's name if a declaration beside that enum has the same name, and
// reports whether there was one. In Java each enum is a scope, but in protoc it is not.
func separateEnumValues(d *descriptorpb.FileDescriptorProto) (renamed bool) {
	eachScope(d, func(m *descriptorpb.DescriptorProto) {
		taken := map[string]bool{}
		for _, f := range m.Field {
			taken[f.GetName()] = true
		}
		for _, nested := range m.NestedType {
			taken[nested.GetName()] = true
		}
		for _, e := range m.EnumType {
			taken[e.GetName()] = true
		}
		for _, e := range m.EnumType {
			for _, v := range e.Value {
				if taken[v.GetName()] {
					v.Name = new(e.GetName() + "_" + v.GetName())
					renamed = true
				}
			}
			for _, v := range e.Value {
				taken[v.GetName()] = true
			}
		}
	})
	return renamed
}

// linkSimplified links a file with faults, after it has removed all that data does not depend on. Of two fields with
// the same number, it keeps the first. It removes a field whose type is unknown, and renames a repeated name.
func linkSimplified(
	d *descriptorpb.FileDescriptorProto, files *protoregistry.Files,
) (protoreflect.FileDescriptor, error) {
	d.Service, d.Extension = nil, nil
	eachScope(d, func(m *descriptorpb.DescriptorProto) {
		m.Extension, m.ExtensionRange, m.ReservedName, m.ReservedRange = nil, nil, nil, nil
		if m.Options != nil {
			m.Options.MessageSetWireFormat = nil
		}
		simplifyFields(m, d.GetSyntax() == "proto3", files)
		simplifyOneofs(m)
		names := protobufScope{}
		for _, nested := range m.NestedType {
			nested.Name = names.claim(nested.GetName())
		}
		for _, e := range m.EnumType {
			e.Name = names.claim(e.GetName())
		}
		for _, f := range m.Field {
			f.Name = names.claim(f.GetName())
		}
		for _, o := range m.OneofDecl {
			o.Name = names.claim(o.GetName())
		}
		for _, e := range m.EnumType {
			simplifyEnum(e, names)
		}
	})
	if file, err := protodesc.NewFile(d, files); err == nil {
		return file, nil
	}
	simplifyNestedTypes(d, files)
	return protodesc.NewFile(d, files)
}

// simplifyNestedTypes is for a file with a malformed map or group, or with a type inside a message that was renamed.
func simplifyNestedTypes(d *descriptorpb.FileDescriptorProto, files *protoregistry.Files) {
	declared := map[protoreflect.FullName]bool{}
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, m proto.Message) error { // never fails
		switch m.(type) {
		case *descriptorpb.DescriptorProto, *descriptorpb.EnumDescriptorProto:
			declared[name] = true
		}
		return nil
	})
	eachScope(d, func(m *descriptorpb.DescriptorProto) {
		if m.Options != nil {
			m.Options.MapEntry = nil // a list of entries has the same encoding
		}
		m.Field = slices.DeleteFunc(m.Field, func(f *descriptorpb.FieldDescriptorProto) bool {
			imported, _ := files.FindDescriptorByName(typeName(f))
			return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP ||
				f.TypeName != nil && imported == nil && !declared[typeName(f)]
		})
		simplifyOneofs(m)
	})
}

func typeName(f *descriptorpb.FieldDescriptorProto) protoreflect.FullName {
	return protoreflect.FullName(strings.TrimPrefix(f.GetTypeName(), "."))
}

func simplifyFields(m *descriptorpb.DescriptorProto, proto3 bool, files *protoregistry.Files) {
	numbers := map[int32]bool{}
	m.Field = slices.DeleteFunc(m.Field, func(f *descriptorpb.FieldDescriptorProto) bool {
		unusable := f.Type == nil || numbers[f.GetNumber()] || !protowire.Number(f.GetNumber()).IsValid()
		numbers[f.GetNumber()] = true
		return unusable
	})
	for _, f := range m.Field {
		f.DefaultValue = nil
		if f.Options != nil {
			f.Options.Packed = nil // parsers accept both encodings
		}
		if proto3 && f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED {
			f.Label = descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()
		}
		imported, _ := files.FindDescriptorByName(typeName(f))
		if e, ok := imported.(protoreflect.EnumDescriptor); ok && proto3 && e.IsClosed() {
			f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_INT32.Enum(), nil
		}
	}
}

// simplifyOneofs removes the oneofs without fields.
func simplifyOneofs(m *descriptorpb.DescriptorProto) {
	members := map[int32][]*descriptorpb.FieldDescriptorProto{}
	for _, f := range m.Field {
		if f.OneofIndex != nil {
			members[f.GetOneofIndex()] = append(members[f.GetOneofIndex()], f)
		}
	}
	var kept []*descriptorpb.OneofDescriptorProto
	for i, o := range m.OneofDecl {
		for _, f := range members[int32(i)] {
			f.OneofIndex = new(int32(len(kept)))
		}
		if members[int32(i)] != nil {
			kept = append(kept, o)
		}
	}
	m.OneofDecl = kept
}

// simplifyEnum leaves one name for each number, with zero first. Names must differ in more than case and underscores,
// and in more than having the enum's name as a prefix.
func simplifyEnum(e *descriptorpb.EnumDescriptorProto, names protobufScope) {
	e.ReservedName, e.ReservedRange = nil, nil
	if e.Options != nil {
		e.Options.AllowAlias = nil
	}
	zero := &descriptorpb.EnumValueDescriptorProto{Name: new(e.GetName() + "_0"), Number: new(int32(0))}
	if i := slices.IndexFunc(e.Value, func(v *descriptorpb.EnumValueDescriptorProto) bool {
		return v.GetNumber() == 0
	}); i >= 0 {
		zero = e.Value[i]
	}
	numbers, spellings := map[int32]bool{}, map[string]bool{}
	e.Value = slices.DeleteFunc(slices.Insert(e.Value, 0, zero), func(v *descriptorpb.EnumValueDescriptorProto) bool {
		repeated := numbers[v.GetNumber()]
		numbers[v.GetNumber()] = true
		return repeated
	})
	fold := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	for i, v := range e.Value {
		spelling := cmp.Or(strings.TrimPrefix(fold(v.GetName()), fold(e.GetName())), fold(v.GetName()))
		if spellings[spelling] {
			v.Name = new(fmt.Sprint(v.GetName(), "_", i))
		}
		spellings[spelling] = true
		v.Name = names.claim(v.GetName())
	}
}
