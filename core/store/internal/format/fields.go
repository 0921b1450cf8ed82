package format

import (
	"encoding/binary"
	"errors"

	"github.com/highwater-log/highwater/core/event"
)

var errShort = errors.New("unexpected end of data") //pure:ok sentinel error, never reassigned

// Decoder reads fixed-size little-endian fields from Rest. When the input runs out it sets Err and returns zero
// values, so the caller needs to check only once, at the end.
type Decoder struct {
	Rest []byte
	Err  error
}

// Take reads n bytes. The result aliases the input.
func (f *Decoder) Take(n int) []byte {
	if n < 0 || n > len(f.Rest) {
		f.Err, f.Rest = errShort, nil
		return nil
	}
	b := f.Rest[:n:n]
	f.Rest = f.Rest[n:]
	return b
}

// Uint64 reads an 8-byte unsigned integer.
func (f *Decoder) Uint64() uint64 {
	if b := f.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Uint32 reads a 4-byte unsigned integer.
func (f *Decoder) Uint32() uint32 {
	if b := f.Take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// Int64 reads an 8-byte signed integer.
func (f *Decoder) Int64() int64 { return int64(f.Uint64()) }

// Int32 reads a 4-byte signed integer.
func (f *Decoder) Int32() int32 { return int32(f.Uint32()) }

// Bool reads a 4-byte boolean.
func (f *Decoder) Bool() bool { return f.Uint32() != 0 }

// UUID reads a 16-byte ID.
func (f *Decoder) UUID() (u event.UUID) {
	copy(u[:], f.Take(len(u)))
	return u
}

// TP reads a topic ID and a partition index.
func (f *Decoder) TP() event.TP { return event.TP{Topic: f.UUID(), Partition: f.Int32()} }

// Bytes reads a length-prefixed byte string. The result aliases the input.
func (f *Decoder) Bytes() []byte { return f.Take(int(f.Uint32())) }

// Count reads a number of items, each at least size bytes long. It fails if they cannot fit in the remaining input,
// so the result is safe to use for allocation.
func (f *Decoder) Count(size int) int {
	n := int(f.Uint32())
	if n > len(f.Rest)/size {
		f.Err, f.Rest = errShort, nil
		return 0
	}
	return n
}

// AppendInt64 appends each value as 8 bytes.
func AppendInt64(dst []byte, v ...int64) []byte {
	for _, n := range v {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

// AppendUint32 appends v as 4 bytes.
func AppendUint32(dst []byte, v uint32) []byte { return binary.LittleEndian.AppendUint32(dst, v) }

// AppendBool appends v as 4 bytes.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return AppendUint32(dst, 1)
	}
	return AppendUint32(dst, 0)
}

// AppendTP appends a topic ID and a partition index.
func AppendTP(dst []byte, tp event.TP) []byte {
	return AppendUint32(append(dst, tp.Topic[:]...), uint32(tp.Partition))
}

// AppendBytes appends p with a 4-byte length prefix.
func AppendBytes(dst, p []byte) []byte { return append(AppendUint32(dst, uint32(len(p))), p...) }
