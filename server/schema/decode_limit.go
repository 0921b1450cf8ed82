package schema

import (
	"errors"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// MaxDecodeBytes is a limit for Decode that suits a process without a memory budget.
const MaxDecodeBytes = 256 << 20

// Estimates of the memory that decoding takes.
const (
	valueBytes  = 64  // for any value, with its punctuation
	objectBytes = 384 // for a record, map or message
	textCopies  = 3   // of each byte of output: its buffer grows, and is then compacted
)

var errDecodeLimit = errors.New("the decoded record would exceed the memory limit")

// allowance is the memory that remains for decoding one payload, in bytes. A name in a schema is repeated for each
// value, so the size of a payload says little about the size of its JSON. A nil allowance has no limit.
type allowance struct{ left int64 }

// charge panics when the limit is exceeded, like steps.spend.
func (a *allowance) charge(bytes int64) {
	if a == nil {
		return
	}
	a.left -= bytes
	if a.left < 0 {
		panic(errDecodeLimit)
	}
}

// chargeText charges for n bytes of output.
func (a *allowance) chargeText(n int) { a.charge(textCopies * int64(n)) }

// chargeString charges for text as a JSON string, in which an escaped byte takes up to six.
func chargeString[T string | []byte](a *allowance, text T) {
	if a == nil {
		return
	}
	n := len(text)
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			n += 5
		}
	}
	a.chargeText(n)
}

// protobufDecoder builds messages within an allowance. It is also the resolver that expands Any values.
type protobufDecoder struct {
	*dynamicpb.Types
	memory *allowance
	values steps

	withDefaults bool
}

// FindExtensionByNumber finds nothing, because scanMessage does not look into extensions.
func (*protobufDecoder) FindExtensionByNumber(
	protoreflect.FullName, protoreflect.FieldNumber,
) (protoreflect.ExtensionType, error) {
	return nil, protoregistry.NotFound
}

// unmarshal charges for a message before it builds it, and then for its JSON.
func (d *protobufDecoder) unmarshal(m protoreflect.MessageDescriptor, data []byte, depth int) (proto.Message, error) {
	d.memory.charge(objectBytes + int64(len(data)))
	if err := scanMessage(m, data, depth, &protobufScan{steps: &d.values, memory: d.memory}); err != nil {
		return nil, err
	}
	v := dynamicpb.NewMessage(m)
	if err := (proto.UnmarshalOptions{Resolver: d}).Unmarshal(data, v); err != nil {
		return nil, err
	}
	return v, d.chargeMessage(v, depth)
}

func (d *protobufDecoder) chargeMessage(m protoreflect.Message, depth int) (err error) {
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		if err := d.chargeAny(m, depth); err != nil {
			return err
		}
	}
	if d.withDefaults {
		d.chargeDefaults(m)
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		d.memory.chargeText(len(f.TextName()))
		switch {
		case f.IsList():
			for i := 0; i < v.List().Len() && err == nil; i++ {
				err = d.chargeValue(f, v.List().Get(i), depth)
			}
		case f.IsMap():
			v.Map().Range(func(key protoreflect.MapKey, item protoreflect.Value) bool {
				chargeString(d.memory, key.String())
				err = d.chargeValue(f.MapValue(), item, depth)
				return err == nil
			})
		default:
			err = d.chargeValue(f, v, depth)
		}
		return err == nil
	})
	return err
}

// chargeDefaults charges for the fields that m does not set. The JSON encoder visits each of them.
func (d *protobufDecoder) chargeDefaults(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if m.Has(f) {
			continue
		}
		d.memory.charge(valueBytes)
		d.memory.chargeText(len(f.TextName()))
		if f.Enum() != nil {
			d.memory.chargeText(len(f.Enum().Values().Get(0).Name()))
		}
	}
}

// chargeAny charges for the message inside an Any, which the JSON encoder unmarshals.
func (d *protobufDecoder) chargeAny(m protoreflect.Message, depth int) error {
	fields := m.Descriptor().Fields()
	url := m.Get(fields.ByNumber(1)).String()
	if url == "" {
		return nil
	}
	inner, err := d.FindMessageByURL(url)
	if err != nil {
		return err
	}
	_, err = d.unmarshal(inner.Descriptor(), m.Get(fields.ByNumber(2)).Bytes(), depth+1)
	return err
}

func (d *protobufDecoder) chargeValue(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) error {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return d.chargeMessage(v.Message(), depth+1)
	case protoreflect.StringKind:
		chargeString(d.memory, v.String())
	case protoreflect.BytesKind:
		d.memory.chargeText(len(v.Bytes()) * 4 / 3)
	case protoreflect.EnumKind:
		if symbol := f.Enum().Values().ByNumber(v.Enum()); symbol != nil {
			d.memory.chargeText(len(symbol.Name()))
		}
	}
	return nil
}
