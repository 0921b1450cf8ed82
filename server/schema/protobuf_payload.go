package schema

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func (s *protobufSchema) validate(_ context.Context, _ *Workspace, p Payload) error {
	types, data, err := s.messageTypes(p)
	if err != nil {
		return err
	}
	_, err = scanPayload(types[0], data)
	return err
}

func (s *protobufSchema) decode(p Payload, memory *allowance) ([]byte, error) {
	types, data, err := s.messageTypes(p)
	if err != nil {
		return nil, err
	}
	d := &protobufDecoder{Types: dynamicpb.NewTypes(s.files), memory: memory, values: maxDecodedValues}
	d.withDefaults = p.WithDefaults
	v, err := d.unmarshal(types[0], data, 0)
	if err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: p.WithDefaults, Resolver: d}.Marshal(v)
}

// protobufScan holds the limits and the result of one scan.
type protobufScan struct {
	steps  *steps
	memory *allowance // charged for building the message; nil during validation

	unknownFields int // found so far
}

// scanPayload validates data as a message of type m, and counts the fields in it that their type does not declare.
func scanPayload(m protoreflect.MessageDescriptor, data []byte) (unknownFields int, err error) {
	defer recoverError(&err)
	work := protobufScan{steps: new(steps(2 * len(data)))}
	err = scanMessage(m, data, 0, &work)
	return work.unknownFields, err
}

// visit accounts for one value.
func (s *protobufScan) visit() {
	s.steps.spend(1)
	s.memory.charge(valueBytes)
}

// scanMessage validates without building the message. Unlike proto.Unmarshal, it rejects a known field with the wrong
// wire type.
func scanMessage(m protoreflect.MessageDescriptor, data []byte, depth int, work *protobufScan) error {
	if depth > MaxDepth {
		panic(errTooDeep)
	}
	present := map[protowire.Number]bool{}
	for len(data) > 0 {
		work.visit()
		number, wire, n := protowire.ConsumeField(data)
		if n < 0 || number > protowire.MaxValidNumber {
			return fmt.Errorf("message %s is truncated or malformed", m.FullName())
		}
		if f := m.Fields().ByNumber(number); f != nil {
			_, _, tag := protowire.ConsumeTag(data)
			if err := scanField(f, wire, data[tag:n], depth, work); err != nil {
				return fmt.Errorf("field %s: %w", f.Name(), err)
			}
			if f.Cardinality() == protoreflect.Required {
				present[number] = true
			}
		} else {
			work.unknownFields++
		}
		data = data[n:]
	}
	for i := range m.RequiredNumbers().Len() {
		if number := m.RequiredNumbers().Get(i); !present[number] {
			return fmt.Errorf("required field %s is missing", m.Fields().ByNumber(number).Name())
		}
	}
	return nil
}

func scanField(f protoreflect.FieldDescriptor, wire protowire.Type, data []byte, depth int, work *protobufScan) error {
	switch wire {
	case protowire.BytesType:
		data, _ = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		data, _ = protowire.ConsumeGroup(f.Number(), data)
	}
	switch want, _ := encodingOf(f); {
	case wire == protowire.BytesType && f.IsList() && packable(f):
		for len(data) > 0 {
			work.visit()
			n := protowire.ConsumeFieldValue(f.Number(), want, data)
			if n < 0 {
				return protowire.ParseError(n)
			}
			data = data[n:]
		}
	case wire != want:
		return fmt.Errorf("wire type %d is not valid for %s", wire, f.Kind())
	case f.Message() != nil:
		work.memory.charge(objectBytes)
		return scanMessage(f.Message(), data, depth+1, work)
	case f.Kind() == protoreflect.StringKind && f.Syntax() != protoreflect.Proto2 && !utf8.Valid(data):
		return errors.New("string is not UTF-8")
	}
	return nil
}

// encodingOf returns f's wire type, and one kind that stands for all those interchangeable with f's.
func encodingOf(f protoreflect.FieldDescriptor) (protowire.Type, protoreflect.Kind) {
	switch k := f.Kind(); k {
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		return protowire.VarintType, protoreflect.Sint64Kind
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type, protoreflect.Fixed32Kind
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type, protoreflect.Fixed64Kind
	case protoreflect.FloatKind:
		return protowire.Fixed32Type, k
	case protoreflect.DoubleKind:
		return protowire.Fixed64Type, k
	case protoreflect.StringKind, protoreflect.BytesKind:
		return protowire.BytesType, protoreflect.BytesKind
	case protoreflect.MessageKind:
		return protowire.BytesType, k
	case protoreflect.GroupKind:
		return protowire.StartGroupType, k
	}
	return protowire.VarintType, protoreflect.Int64Kind
}

func packable(f protoreflect.FieldDescriptor) bool {
	wire, _ := encodingOf(f)
	return wire != protowire.BytesType && wire != protowire.StartGroupType
}
