package schema

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Encoder converts JSON, as Schema.Decode writes it, to the wire format of one schema.
type Encoder struct {
	schema    *Schema
	prefix    []byte
	encode    func(dst, text []byte) ([]byte, error)
	workspace *Workspace
}

// NewEncoder returns an Encoder for s, which is registered under id. message is the name of a Protobuf type, or "" for
// the first one.
func NewEncoder(s *Schema, id int32, message string) (*Encoder, error) {
	e := &Encoder{
		schema: s, prefix: binary.BigEndian.AppendUint32([]byte{0}, uint32(id)),
		workspace: NewWorkspace(maxWorkspaceBytes, nil, nil),
		encode:    func(dst, text []byte) ([]byte, error) { return append(dst, text...), nil },
	}
	if f, ok := s.format.(*protobufSchema); ok {
		return e, e.useMessage(f, message)
	}
	if message != "" {
		return nil, fmt.Errorf("the schema is %s, which has no message types", s.Type)
	}
	if f, ok := s.format.(*avroSchema); ok {
		e.encode = f.encode
	}
	return e, nil
}

// Encode returns the schema's ID followed by the value of text. It fails if that does not match the schema.
func (e *Encoder) Encode(ctx context.Context, text []byte) (_ []byte, err error) {
	defer recoverError(&err)
	if value := jsontext.Value(text); !value.IsValid() {
		value = value.Clone()
		return nil, cmp.Or(value.Format(), errors.New("invalid JSON"))
	}
	data, err := e.encode(slices.Clone(e.prefix), text)
	if err != nil {
		return nil, err
	}
	_, p, err := Split(data, nil)
	return data, cmp.Or(err, e.workspace.Validate(ctx, e.schema, p))
}

func (e *Encoder) useMessage(s *protobufSchema, name string) error {
	file := s.indexedFile()
	var found protoreflect.Descriptor
	if name == "" && file.Messages().Len() > 0 {
		found = file.Messages().Get(0)
	}
	for _, full := range []string{name, string(file.Package()) + "." + name} {
		if d, err := s.files.FindDescriptorByName(protoreflect.FullName(full)); err == nil {
			found = d
		}
	}
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok || message.ParentFile().Path() != file.Path() {
		return fmt.Errorf("the schema defines no message type %q", name)
	}
	var indexes []int
	for d := found; d.Parent() != nil; d = d.Parent() {
		indexes = slices.Insert(indexes, 0, d.Index())
	}
	if slices.Equal(indexes, []int{0}) { // Serializers abbreviate this path to a count of 0.
		indexes = nil
	}
	e.prefix = binary.AppendVarint(e.prefix, int64(len(indexes)))
	for _, i := range indexes {
		e.prefix = binary.AppendVarint(e.prefix, int64(i))
	}
	options := protojson.UnmarshalOptions{Resolver: dynamicpb.NewTypes(s.files), RecursionLimit: MaxDepth}
	e.encode = func(dst, text []byte) ([]byte, error) {
		m := dynamicpb.NewMessage(message)
		if err := options.Unmarshal(text, m); err != nil {
			return nil, err
		}
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
	}
	return nil
}
