package schema

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// reads applies the rules for updating a message type in the Protobuf language guide. Message types must also keep
// their names, by which deserializers choose a class.
func (s *protobufSchema) reads(writer format) error {
	w := writer.(*protobufSchema).file
	if w.Package() != s.file.Package() {
		return incompatible("", "PACKAGE_CHANGED", "the reader has %q and the writer %q", s.file.Package(), w.Package())
	}
	c := protobufComparison{seen: map[[2]protoreflect.FullName]bool{}, steps: 8 * maxSteps}
	return c.types(w.Messages(), s)
}

type protobufComparison struct {
	seen  map[[2]protoreflect.FullName]bool // pairs of writer and reader types
	steps steps
	depth descent
}

func (c *protobufComparison) types(written protoreflect.MessageDescriptors, reader *protobufSchema) error {
	for i := range written.Len() {
		w := written.Get(i)
		if w.IsMapEntry() {
			continue
		}
		found, _ := reader.files.FindDescriptorByName(w.FullName())
		r, ok := found.(protoreflect.MessageDescriptor)
		if !ok {
			return incompatible(string(w.FullName()), "MESSAGE_REMOVED", "the reader lacks this message type")
		}
		if err := c.message(w, r); err != nil {
			return err
		}
		if err := c.types(w.Messages(), reader); err != nil {
			return err
		}
	}
	return nil
}

func (c *protobufComparison) message(w, r protoreflect.MessageDescriptor) error {
	pair := [2]protoreflect.FullName{w.FullName(), r.FullName()}
	if c.seen[pair] {
		return nil
	}
	c.seen[pair] = true
	c.steps.spend(pairSteps + w.Fields().Len() + r.Fields().Len())
	c.depth.enter()
	defer c.depth.leave()
	kept := map[protoreflect.Name]bool{} // the writer's oneofs that the reader has, under any name
	for i := range w.Fields().Len() {
		f := w.Fields().Get(i)
		name := oneofName(f)
		if name != "" && (r.Fields().ByNumber(f.Number()) != nil || r.Oneofs().ByName(name) != nil) {
			kept[name] = true
		}
	}
	for i := range w.Fields().Len() {
		switch f := w.Fields().Get(i); {
		case r.Fields().ByNumber(f.Number()) != nil:
		case f.Cardinality() == protoreflect.Required:
			return incompatible(string(f.FullName()), "REQUIRED_FIELD_REMOVED", "the reader lacks field %d", f.Number())
		case kept[oneofName(f)]:
			return incompatible(string(f.FullName()), "ONEOF_FIELD_REMOVED",
				"the reader lacks field %d, and would see %s as unset", f.Number(), oneofName(f))
		}
	}
	members := map[protoreflect.Name]protoreflect.FieldDescriptor{} // a writer's field for each oneof of the reader
	for i := range r.Fields().Len() {
		rf := r.Fields().Get(i)
		wf := w.Fields().ByNumber(rf.Number())
		if rf.Cardinality() == protoreflect.Required && (wf == nil || wf.Cardinality() != protoreflect.Required) {
			return incompatible(string(rf.FullName()), "REQUIRED_FIELD_ADDED", "the writer may omit this field")
		}
		if wf == nil {
			continue
		}
		if oneof := oneofName(rf); oneof != "" {
			if other := members[oneof]; other != nil && (oneofName(wf) == "" || oneofName(wf) != oneofName(other)) {
				return incompatible(string(rf.FullName()), "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
					"the writer may set both %s and %s", other.Name(), wf.Name())
			}
			members[oneof] = wf
		}
		if err := c.field(wf, rf); err != nil {
			return err
		}
	}
	return nil
}

func (c *protobufComparison) field(w, r protoreflect.FieldDescriptor) error {
	changed := func(rule string, reader, writer any) error {
		return incompatible(string(r.FullName()), rule, "field %d is %s in the reader and %s in the writer",
			r.Number(), reader, writer)
	}
	_, written := encodingOf(w)
	switch _, read := encodingOf(r); {
	case written != read && w.Message() == nil && r.Message() == nil:
		return changed("FIELD_SCALAR_KIND_CHANGED", r.Kind(), w.Kind())
	case written != read:
		return changed("FIELD_KIND_CHANGED", r.Kind(), w.Kind())
	case packable(w) && w.IsList() != r.IsList():
		return changed("FIELD_NUMERIC_LABEL_CHANGED", r.Cardinality(), w.Cardinality())
	case w.Message() == nil:
		return nil
	case !w.IsMap() && !r.IsMap() && localName(w.Message()) != localName(r.Message()):
		return changed("FIELD_NAMED_TYPE_CHANGED", r.Message().FullName(), w.Message().FullName())
	}
	return c.message(w.Message(), r.Message())
}

// localName returns m's name without its package. A type may move to another file, because data does not name it.
func localName(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

// oneofName returns "" unless f is in a declared oneof.
func oneofName(f protoreflect.FieldDescriptor) protoreflect.Name {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o.Name()
	}
	return ""
}
