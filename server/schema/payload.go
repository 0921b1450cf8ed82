package schema

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// Record headers that name a schema, in place of a prefix of the key or value.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// GUID identifies a schema by its contents. Its text form is that of a UUID.
type GUID [16]byte

func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// MarshalText implements encoding.TextMarshaler.
func (g GUID) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It leaves g alone if the text is empty.
func (g *GUID) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	b, err := hex.DecodeString(strings.ReplaceAll(string(text), "-", ""))
	if err != nil || len(b) != len(g) {
		return fmt.Errorf("%.40q is not a GUID", text)
	}
	*g = GUID(b)
	return nil
}

// ID names a schema by its number or, if that is 0, by its GUID.
type ID struct {
	Number int32
	GUID   GUID
}

func (id ID) String() string {
	if id.GUID != (GUID{}) {
		return id.GUID.String()
	}
	return fmt.Sprint(id.Number)
}

// Payload is a key or value without its schema ID.
type Payload struct {
	Data []byte
	// WithDefaults makes Decode also write the Protobuf fields that the encoding omits because they are zero or empty.
	WithDefaults bool
	// header is what follows the ID, if that came from a header. Protobuf keeps its message indexes there.
	header []byte
}

// ErrNoID reports data that is not in the wire format.
var ErrNoID = errors.New("no schema ID: expected a zero byte and a 4-byte ID, as schema registry serializers write")

// Split parses Confluent's wire format: 0 and a big-endian number, or 1 and a GUID. header is the value of KeyHeader or
// ValueHeader. If it is nil, the ID is a prefix of data.
func Split(data, header []byte) (id ID, p Payload, err error) {
	p = Payload{Data: data, header: header}
	from := &p.Data
	if header != nil {
		from = &p.header
	}
	switch b := *from; {
	case len(b) >= 5 && b[0] == 0:
		id.Number, *from = int32(binary.BigEndian.Uint32(b[1:])), b[5:]
	case len(b) >= 17 && b[0] == 1:
		id.GUID, *from = GUID(b[1:]), b[17:]
	default:
		err = ErrNoID
	}
	return id, p, err
}
